#include "store/coding/coded_multipart.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

#include "store/driver.h"
#include "store/receive.h"

namespace godwit::coding {
namespace {

/// Encoding starts once this many consecutive bytes are buffered. Until then, parts can be
/// replaced.
constexpr Bytes kRun = kMaxInMemoryBody;

std::string etag_of(const std::string& bytes) {
  Xxh128 hash;
  hash.update(as_bytes(bytes));
  // The prefix keeps the ETag from being mistaken for an MD5.
  return "x" + to_hex(hash.finish());
}

std::unexpected<Error> no_such_upload() { return fail(Code::not_found, "there is no such upload"); }

std::unexpected<Error> not_that_part(std::uint32_t number) {
  return fail(Code::invalid_argument,
              "part " + std::to_string(number) + " does not match an uploaded part");
}

std::unexpected<Error> other_bytes(std::uint32_t number) {
  return fail(Error(Code::invalid_argument, "part " + std::to_string(number) +
                                                " was already encoded with different content")
                  .with_hint("restart the upload"));
}

// An upload ID consists of the inner store's ID followed by the object's `Mark` as metadata fields.

UploadId with_mark(UploadId below, const Metadata& marked) {
  for (const auto& [name, value] : marked.user) below.id += " " + name + "=" + value;
  return below;
}

bool is_marked(const UploadId& upload) { return upload.id.find(' ') != std::string::npos; }

UploadId below(const UploadId& upload) {
  return {.key = upload.key, .id = upload.id.substr(0, upload.id.find(' ')), .started = {}};
}

Metadata mark_in(const UploadId& upload) {
  Metadata marked;
  std::istringstream fields(upload.id.substr(upload.id.find(' ')));
  for (std::string field; fields >> field;) {
    const std::size_t end = field.find('=');
    if (end != std::string::npos) marked.user[field.substr(0, end)] = field.substr(end + 1);
  }
  return marked;
}

}  // namespace

/// The state of one open upload.
class CodedMultipart::Open {
 public:
  /// `held` counts the buffered bytes of all uploads and must outlive this object. `before` is the
  /// progress made by another process.
  Open(World& world, Store& inner, const UploadId& upload, const UploadEncoding& how,
       const UploadSoFar& before, Bytes& held)
      : id(upload),
        begun(how),
        world_(world),
        held_in_all_(held),
        coded_(world, inner, below(upload), how.coding, before),
        sent_before_(before.coded.plain_size()),
        moved_at_(world.mono_now()) {
    const auto& put = before.put;
    for (auto part = put.find(next_); part != put.end(); part = put.find(next_)) {
      if (part->second.size > sent_before_) {
        if (sent_before_ > 0) cut_ = part->second;
        break;
      }
      sent_before_ -= part->second.size;
      parts_[next_++].info = part->second;
    }
  }

  Open(Open&&) = delete;
  ~Open() { held_in_all_ -= held_; }

  [[nodiscard]] Task<PartInfo> put(const Context& context, std::uint32_t number, Upload part);
  [[nodiscard]] std::vector<PartInfo> parts() const;
  /// Encodes and sends the remaining parts of `wanted`.
  [[nodiscard]] Task<void> finish(const Context& context, std::span<const PartInfo> wanted);
  void end() {
    gone_ = true;
    changed();
  }
  [[nodiscard]] CodedUpload& coded() { return coded_; }

  const UploadId id;
  const UploadEncoding begun;

 private:
  struct Part {
    PartInfo info;
    std::optional<std::string> bytes;  // nullopt once encoded
  };

  [[nodiscard]] Task<void> admit(const Context& context, std::uint32_t number, Bytes size);
  [[nodiscard]] bool fits(std::uint32_t number, Bytes size) const;
  [[nodiscard]] Result<PartInfo> hold(std::uint32_t number, std::string bytes);
  [[nodiscard]] std::vector<std::string> take_notes();
  [[nodiscard]] Bytes run() const;
  [[nodiscard]] Task<void> code(const Context& context, Bytes least);
  [[nodiscard]] Task<void> code_next(const Context& context);
  [[nodiscard]] Task<void> code_rest(const Context& context, std::span<const PartInfo> wanted);
  [[nodiscard]] Result<void> check(std::span<const PartInfo> wanted) const;
  [[nodiscard]] Task<void> wait(const Context& context, MonoTime until);
  void changed() { std::exchange(heard_, CancelSource()).cancel(); }
  void take(Bytes size) {
    held_ += size;
    held_in_all_ += size;
  }
  void let_go(Bytes size) {
    held_ -= size;
    held_in_all_ -= size;
  }

  World& world_;
  Bytes& held_in_all_;
  CodedUpload coded_;
  std::map<std::uint32_t, Part> parts_;
  std::uint32_t next_ = 1;  // number of the next part to encode
  /// Plaintext bytes to skip because another process has sent them, and the part in which those
  /// bytes end.
  Bytes sent_before_;
  std::optional<PartInfo> cut_;
  std::vector<PartInfo> unnoted_;
  Bytes held_ = 0;     // bytes of parts that are buffered or being received
  bool busy_ = false;  // a caller is encoding
  bool gone_ = false;
  MonoTime moved_at_;
  CancelSource heard_;  // cancelled to wake all waiters
};

Task<PartInfo> CodedMultipart::Open::put(const Context& context, std::uint32_t number,
                                         Upload part) {
  GODWIT_CO_CHECK(co_await admit(context, number, part.size));
  take(part.size);
  Result<std::string> bytes = co_await read_exactly(part);
  let_go(part.size);
  changed();
  if (!bytes) co_return fail(std::move(bytes).error());
  if (gone_) co_return no_such_upload();
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(PartInfo info, hold(number, *std::move(bytes)));
  GODWIT_CO_CHECK(co_await code(context, kRun));
  info.notes = take_notes();
  co_return info;
}

/// Returns the resume notes for all parts encoded or sent since the last call.
std::vector<std::string> CodedMultipart::Open::take_notes() {
  std::vector<std::string> notes;
  for (const PartInfo& part : std::exchange(unnoted_, {})) notes.push_back(note_of(part));
  for (const SentPart& part : coded_.take_sent()) notes.push_back(note_of(part));
  return notes;
}

Task<void> CodedMultipart::Open::admit(const Context& context, std::uint32_t number, Bytes size) {
  while (!fits(number, size)) {
    // No timeout is needed while another call is encoding, because that call has its own deadline.
    const MonoTime until = busy_ ? kNoDeadline : moved_at_ + kEarlierPartTimeout;
    GODWIT_CO_CHECK(co_await wait(context, until));
    if (gone_) co_return no_such_upload();
    if (!busy_ && world_.mono_now() >= moved_at_ + kEarlierPartTimeout) {
      co_return fail(Error(Code::unavailable, "part " + std::to_string(number) +
                                                  " timed out waiting for earlier parts")
                         .with(Retry::later)
                         .with_hint("send parts in order, without gaps"));
    }
  }
  co_return Result<void>();
}

/// Returns true if the part may be buffered now. The first missing part always may, unless encoding
/// is in progress.
bool CodedMultipart::Open::fits(std::uint32_t number, Bytes size) const {
  const bool has_room =
      held_ + size <= kMaxBufferedPerUpload && held_in_all_ + size <= kMaxBufferedTotal;
  if (has_room) return true;
  std::uint32_t missing = next_;
  while (parts_.contains(missing)) ++missing;
  return number <= missing && !busy_;
}

Result<PartInfo> CodedMultipart::Open::hold(std::uint32_t number, std::string bytes) {
  PartInfo info{.number = number, .size = bytes.size(), .etag = etag_of(bytes)};
  const auto found = parts_.find(number);
  if (found != parts_.end() && !found->second.bytes) {
    if (found->second.info.etag == info.etag) return info;
    return other_bytes(number);
  }
  if (cut_ && cut_->number == number && cut_->etag != info.etag) return other_bytes(number);
  if (found != parts_.end()) let_go(found->second.info.size);
  take(info.size);
  parts_[number] = {.info = info, .bytes = std::move(bytes)};
  moved_at_ = world_.mono_now();
  return info;
}

/// Returns the size of the consecutive buffered parts that start at `next_`.
Bytes CodedMultipart::Open::run() const {
  Bytes size = 0;
  for (auto part = parts_.find(next_); part != parts_.end(); ++part) {
    if (part->first != next_ && part->first != std::prev(part)->first + 1) break;
    size += part->second.info.size;
  }
  return size;
}

/// Encodes parts while at least `least` consecutive bytes are buffered. Does nothing if another
/// call is already encoding.
Task<void> CodedMultipart::Open::code(const Context& context, Bytes least) {
  if (busy_) co_return Result<void>();
  busy_ = true;
  Result<void> done;
  while (done && parts_.contains(next_) && run() >= least) done = co_await code_next(context);
  busy_ = false;
  moved_at_ = world_.mono_now();
  changed();
  co_return done;
}

Task<void> CodedMultipart::Open::code_next(const Context& context) {
  Part& part = parts_[next_++];
  unnoted_.push_back(part.info);
  std::string bytes = *std::exchange(part.bytes, std::nullopt);
  const Bytes size = bytes.size();
  const Bytes sent = std::min(size, sent_before_);
  bytes.erase(0, sent);
  sent_before_ -= sent;
  Result<void> added = co_await coded_.add(context, std::move(bytes));
  let_go(size);
  moved_at_ = world_.mono_now();
  changed();
  co_return added;
}

std::vector<PartInfo> CodedMultipart::Open::parts() const {
  std::vector<PartInfo> arrived;
  for (const auto& [number, part] : parts_) arrived.push_back(part.info);
  return arrived;
}

Result<void> CodedMultipart::Open::check(std::span<const PartInfo> wanted) const {
  GODWIT_CHECK(check_parts(wanted));
  for (const PartInfo& part : wanted) {
    const auto found = parts_.find(part.number);
    if (found == parts_.end() || found->second.info.etag != part.etag) {
      return not_that_part(part.number);
    }
    const bool late = coded_.finished() || part.number < next_;
    if (found->second.bytes && late) {
      return fail(Code::invalid_argument, "part " + std::to_string(part.number) +
                                              " arrived after later parts were encoded");
    }
  }
  for (const auto& [number, part] : parts_) {
    const bool listed = std::ranges::find(wanted, number, &PartInfo::number) != wanted.end();
    if (!part.bytes && !listed) {
      return fail(Code::invalid_argument,
                  "part " + std::to_string(number) + " is already encoded and cannot be omitted");
    }
  }
  return {};
}

Task<void> CodedMultipart::Open::finish(const Context& context, std::span<const PartInfo> wanted) {
  while (busy_) GODWIT_CO_CHECK(co_await wait(context, kNoDeadline));
  GODWIT_CO_CHECK(check(wanted));
  busy_ = true;
  Result<void> done = co_await code_rest(context, wanted);
  busy_ = false;
  changed();
  co_return done;
}

Task<void> CodedMultipart::Open::code_rest(const Context& context,
                                           std::span<const PartInfo> wanted) {
  for (const PartInfo& part : wanted) {
    if (part.number < next_) continue;
    // Skip the part numbers that the caller omitted.
    next_ = part.number;
    GODWIT_CO_CHECK(co_await code_next(context));
  }
  if (sent_before_ > 0) {
    co_return fail(Error(Code::invalid_argument, "the upload already includes unlisted parts")
                       .with_hint("restart the upload"));
  }
  co_return co_await coded_.finish(context);
}

/// Waits for a state change, or until the time `until`.
Task<void> CodedMultipart::Open::wait(const Context& context, MonoTime until) {
  const CancelScope either(context, heard_.token());
  const MonoTime first = std::min(context.deadline(), until);
  (void)co_await world_.sleep_until(first, either.context().cancel());
  co_return context.check();
}

CodedMultipart::CodedMultipart(World& world, Store& inner, EncodingWriter& writing)
    : world_(world), inner_(inner), writing_(writing) {}

CodedMultipart::~CodedMultipart() = default;

Result<std::shared_ptr<CodedMultipart::Open>> CodedMultipart::find(const UploadId& upload) const {
  const auto found = open_.find(upload.id);
  if (found == open_.end() || found->second->id.key != upload.key) return no_such_upload();
  return found->second;
}

Result<void> CodedMultipart::check_room() const {
  if (open_.size() < kMaxOpenUploads) return {};
  return fail(Error(Code::limit_exceeded, "too many uploads are open").with(Retry::later));
}

std::shared_ptr<CodedMultipart::Open> CodedMultipart::add(const UploadId& upload,
                                                          const UploadEncoding& begun,
                                                          const UploadSoFar& before) {
  auto open = std::make_shared<Open>(world_, inner_, upload, begun, before, held_);
  return open_.try_emplace(upload.id, std::move(open)).first->second;
}

Task<UploadId> CodedMultipart::create(const Context& context, const std::string& key,
                                      const PutOptions& options) {
  GODWIT_CO_CHECK(check_unmarked(options.metadata));
  if (!writing_.changes()) co_return co_await inner_.multipart()->create(context, key, options);
  GODWIT_CO_CHECK(check_room());
  const UploadEncoding begun{.coding = writing_.new_coding(), .etag = options.content_etag};
  const PutOptions here = writing_.marked(options, begun.coding, std::nullopt, begun.etag);
  GODWIT_CO_TRY(UploadId upload, co_await inner_.multipart()->create(context, key, here));
  const PutOptions mark = writing_.marked({}, begun.coding, std::nullopt, begun.etag);
  upload = with_mark(std::move(upload), mark.metadata);
  add(upload, begun, {});
  co_return upload;
}

Task<PartInfo> CodedMultipart::put_part(const Context& context, const UploadId& upload,
                                        PartPosition place, Upload part) {
  if (!is_marked(upload)) {
    co_return co_await inner_.multipart()->put_part(context, upload, place, part);
  }
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(const std::shared_ptr<Open> open, find(upload));
  if (place.number == 0 || place.number > kMaxPartCount || part.size > kLargestPart) {
    co_return fail(Code::invalid_argument, "parts are numbered from 1 to " +
                                               std::to_string(kMaxPartCount) +
                                               " and have at most " + format_bytes(kLargestPart));
  }
  co_return co_await open->put(context, place.number, part);
}

/// Copies through this process, because the source's stored bytes have a different encoding.
Task<PartInfo> CodedMultipart::copy_part(const Context& context, const UploadId& upload,
                                         PartPosition place, const CopySource& source) {
  co_return co_await put_copied_part(context, *this, upload, place, source);
}

Task<std::vector<PartInfo>> CodedMultipart::parts(const Context& context, const UploadId& upload) {
  if (!is_marked(upload)) co_return co_await inner_.multipart()->parts(context, upload);
  GODWIT_CO_CHECK(context.check());
  if (const auto open = find(upload)) co_return (*open)->parts();
  GODWIT_CO_TRY(const std::shared_ptr<Open> open, co_await go_on(context, upload));
  co_return open->parts();
}

/// Resumes an upload that another process started.
Task<std::shared_ptr<CodedMultipart::Open>> CodedMultipart::go_on(const Context& context,
                                                                  const UploadId& upload) {
  GODWIT_CO_CHECK(check_room());
  GODWIT_CO_TRY(const UploadEncoding begun, writing_.begun(mark_in(upload)));
  const UploadId there = below(upload);
  GODWIT_CO_TRY(const std::vector<PartInfo> arrived,
                co_await inner_.multipart()->parts(context, there));
  const UploadSoFar before = read_notes(upload.notes, arrived, begun.coding);
  co_return add(upload, begun, before);
}

Task<PutResult> CodedMultipart::complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) {
  GODWIT_CO_TRY(const PutOptions here, co_await writing_.translated(context, upload.key, options));
  if (!is_marked(upload)) {
    co_return co_await inner_.multipart()->complete(context, upload, parts, here);
  }
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(const std::shared_ptr<Open> open, find(upload));
  GODWIT_CO_CHECK(co_await open->finish(context, parts));
  const auto& [coding, etag] = open->begun;
  const PutOptions marked = writing_.marked(here, coding, std::nullopt, etag);
  GODWIT_CO_TRY(const PutResult stored, co_await open->coded().complete(context, marked));
  open_.erase(upload.id);
  open->end();
  co_return EncodingWriter::told(stored, etag, open->coded().md5());
}

Task<void> CodedMultipart::abort(const Context& context, const UploadId& upload) {
  if (const auto open = find(upload)) {
    open_.erase(upload.id);
    (*open)->end();
  }
  const UploadId there = below(upload);
  co_return co_await inner_.multipart()->abort(context, there);
}

/// For uploads open in this process, returns the full ID including the `Mark`.
Task<std::vector<UploadId>> CodedMultipart::list(const Context& context,
                                                 const std::string& prefix) {
  GODWIT_CO_TRY(std::vector<UploadId> uploads, co_await inner_.multipart()->list(context, prefix));
  for (UploadId& upload : uploads) {
    const auto open = open_.lower_bound(upload.id + " ");
    if (open != open_.end() && open->first.starts_with(upload.id + " ")) upload.id = open->first;
  }
  co_return uploads;
}

}  // namespace godwit::coding
