#include "store/coding/coded_multipart.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

#include "store/driver.h"
#include "store/errors.h"
#include "store/receive.h"
#include "world/condition.h"

namespace godwit::coding {
namespace {

/// Compression and encryption start once this many consecutive bytes are buffered. Until then, the
/// caller can still replace a part with different data.
constexpr Bytes kEncodingThreshold = kMaxInMemoryBody;

std::string etag_of(const std::string& bytes) {
  Xxh128 hash;
  hash.update(as_bytes(bytes));
  // The "x" keeps callers from mistaking this 128-bit XXH3 hash for an MD5 ETag.
  return "x" + to_hex(hash.finish());
}

std::unexpected<Error> content_changed(std::uint32_t number) {
  return fail(Error(Code::invalid_argument,
                    fmt::format("part {} was already encoded with different content", number))
                  .with_hint("restart the upload"));
}

// An upload ID consists of the wrapped store's upload ID, followed by the metadata fields that
// describe the object's compression and encryption (`EncodingInfo`).

UploadId with_encoding_fields(UploadId inner_upload, const Metadata& marked) {
  for (const auto& [name, value] : marked.user)
    inner_upload.id += fmt::format(" {}={}", name, value);
  return inner_upload;
}

bool is_encoded(const UploadId& upload) { return upload.id.find(' ') != std::string::npos; }

UploadId inner_upload(const UploadId& upload) {
  return {.key = upload.key, .id = upload.id.substr(0, upload.id.find(' ')), .started = {}};
}

Metadata encoding_fields_of(const UploadId& upload) {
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
class CodedMultipart::OpenUpload {
 public:
  /// `buffered_total` counts the buffered bytes of all uploads and must outlive this object.
  /// `before` is the progress of an earlier process, if this upload is being resumed.
  OpenUpload(World& world, Store& inner, PartCut& cut, const UploadId& upload,
             const UploadEncoding& encoding, const UploadSoFar& before, Bytes& buffered_total)
      : id(upload),
        begun(encoding),
        world_(world),
        buffered_total_(buffered_total),
        coded_(world, inner, cut, inner_upload(upload), encoding.coding, before),
        sent_before_(before.coded.plain_size()),
        last_progress_(world.mono_now()) {
    const auto& put = before.put;
    for (auto part = put.find(next_); part != put.end(); part = put.find(next_)) {
      if (part->second.size > sent_before_) {
        if (sent_before_ > 0) resumed_part_ = part->second;
        break;
      }
      sent_before_ -= part->second.size;
      parts_[next_++].info = part->second;
    }
  }

  OpenUpload(OpenUpload&&) = delete;
  ~OpenUpload() { buffered_total_ -= buffered_; }

  [[nodiscard]] Task<PartInfo> put(const Context& context, std::uint32_t number, Upload part);
  [[nodiscard]] std::vector<PartInfo> parts() const;
  /// Compresses, encrypts and uploads the parts in `wanted` that are not yet processed.
  [[nodiscard]] Task<void> finish(const Context& context, std::span<const PartInfo> wanted);
  void end() {
    is_closed_ = true;
    changed_.notify_all();
  }
  [[nodiscard]] CodedUpload& coded() { return coded_; }

  const UploadId id;
  const UploadEncoding begun;

 private:
  struct Part {
    PartInfo info;
    std::optional<std::string> bytes;  // the part's plaintext; nullopt once encoded
  };

  [[nodiscard]] Task<void> admit(const Context& context, std::uint32_t number, Bytes size);
  [[nodiscard]] bool fits(std::uint32_t number, Bytes size) const;
  [[nodiscard]] Result<PartInfo> buffer_part(std::uint32_t number, std::string bytes);
  [[nodiscard]] std::vector<std::string> take_notes();
  [[nodiscard]] Bytes consecutive_bytes() const;
  [[nodiscard]] Task<void> encode_buffered(const Context& context, Bytes min_size);
  [[nodiscard]] Task<void> encode_next(const Context& context);
  [[nodiscard]] Task<void> encode_rest(const Context& context, std::span<const PartInfo> wanted);
  [[nodiscard]] Result<void> check(std::span<const PartInfo> wanted) const;
  void reserve(Bytes size) {
    buffered_ += size;
    buffered_total_ += size;
  }
  void release(Bytes size) {
    buffered_ -= size;
    buffered_total_ -= size;
  }

  World& world_;
  Bytes& buffered_total_;
  CodedUpload coded_;
  std::map<std::uint32_t, Part> parts_;
  std::uint32_t next_ = 1;  // number of the next part to encode
  /// When resuming: the plaintext bytes to skip because the previous process uploaded them, and the
  /// part in which those bytes end.
  Bytes sent_before_;
  std::optional<PartInfo> resumed_part_;
  std::vector<PartInfo> parts_without_notes_;
  Bytes buffered_ = 0;        // bytes of parts that are buffered or being received
  bool is_encoding_ = false;  // a call is compressing or encrypting buffered parts
  bool is_closed_ = false;
  MonoTime last_progress_;
  ConditionVariable changed_;  // notified when buffer space, `is_encoding_` or `is_closed_` changes
};

Task<PartInfo> CodedMultipart::OpenUpload::put(const Context& context, std::uint32_t number,
                                               Upload part) {
  GODWIT_CO_CHECK(co_await admit(context, number, part.size));
  reserve(part.size);
  Result<std::string> bytes = co_await read_exactly(part);
  release(part.size);
  changed_.notify_all();
  if (!bytes) co_return fail(std::move(bytes).error());
  if (is_closed_) co_return no_such_upload();
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(PartInfo info, buffer_part(number, *std::move(bytes)));
  GODWIT_CO_CHECK(co_await encode_buffered(context, kEncodingThreshold));
  info.notes = take_notes();
  co_return info;
}

/// Returns the state needed to resume after a restart, for the parts handled since the last call.
std::vector<std::string> CodedMultipart::OpenUpload::take_notes() {
  std::vector<std::string> notes;
  for (const PartInfo& part : std::exchange(parts_without_notes_, {}))
    notes.push_back(note_of(part));
  for (const SentPart& part : coded_.take_sent()) notes.push_back(note_of(part));
  return notes;
}

Task<void> CodedMultipart::OpenUpload::admit(const Context& context, std::uint32_t number,
                                             Bytes size) {
  while (!fits(number, size)) {
    // Wait for earlier parts with a timeout, unless another call is encoding and so freeing space.
    const MonoTime until = is_encoding_ ? kNoDeadline : last_progress_ + kEarlierPartTimeout;
    GODWIT_CO_CHECK(co_await changed_.wait(context, until));
    if (is_closed_) co_return no_such_upload();
    if (!is_encoding_ && world_.mono_now() >= last_progress_ + kEarlierPartTimeout) {
      co_return fail(Error(Code::unavailable,
                           fmt::format("part {} timed out waiting for earlier parts", number))
                         .with(Retry::later)
                         .with_hint("send parts in order, without gaps"));
    }
  }
  co_return Result<void>();
}

/// Returns true if there is buffer space for this part now. To avoid deadlock, the lowest-numbered
/// missing part is admitted even over the limit, unless buffered parts are being encoded.
bool CodedMultipart::OpenUpload::fits(std::uint32_t number, Bytes size) const {
  const bool is_within_limits =
      buffered_ + size <= kMaxBufferedPerUpload && buffered_total_ + size <= kMaxBufferedTotal;
  if (is_within_limits) return true;
  std::uint32_t missing = next_;
  while (parts_.contains(missing)) ++missing;
  return number <= missing && !is_encoding_;
}

Result<PartInfo> CodedMultipart::OpenUpload::buffer_part(std::uint32_t number, std::string bytes) {
  PartInfo info{.number = number, .size = bytes.size(), .etag = etag_of(bytes)};
  const auto found = parts_.find(number);
  if (found != parts_.end() && !found->second.bytes) {
    if (found->second.info.etag == info.etag) return info;
    return content_changed(number);
  }
  if (resumed_part_ && resumed_part_->number == number && resumed_part_->etag != info.etag)
    return content_changed(number);
  if (found != parts_.end()) release(found->second.info.size);
  reserve(info.size);
  parts_[number] = {.info = info, .bytes = std::move(bytes)};
  last_progress_ = world_.mono_now();
  return info;
}

/// Returns the size of the consecutive buffered parts that start at `next_`.
Bytes CodedMultipart::OpenUpload::consecutive_bytes() const {
  Bytes size = 0;
  for (auto part = parts_.find(next_); part != parts_.end(); ++part) {
    if (part->first != next_ && part->first != std::prev(part)->first + 1) break;
    size += part->second.info.size;
  }
  return size;
}

/// Encodes parts while at least `min_size` consecutive bytes are buffered. Does nothing if another
/// call is already encoding.
Task<void> CodedMultipart::OpenUpload::encode_buffered(const Context& context, Bytes min_size) {
  if (is_encoding_) co_return Result<void>();
  is_encoding_ = true;
  Result<void> done;
  while (done && parts_.contains(next_) && consecutive_bytes() >= min_size)
    done = co_await encode_next(context);
  is_encoding_ = false;
  last_progress_ = world_.mono_now();
  changed_.notify_all();
  co_return done;
}

Task<void> CodedMultipart::OpenUpload::encode_next(const Context& context) {
  Part& part = parts_[next_++];
  parts_without_notes_.push_back(part.info);
  std::string bytes = *std::exchange(part.bytes, std::nullopt);
  const Bytes size = bytes.size();
  const Bytes sent = std::min(size, sent_before_);
  bytes.erase(0, sent);
  sent_before_ -= sent;
  Result<void> added = co_await coded_.add(context, std::move(bytes));
  release(size);
  last_progress_ = world_.mono_now();
  changed_.notify_all();
  co_return added;
}

std::vector<PartInfo> CodedMultipart::OpenUpload::parts() const {
  std::vector<PartInfo> arrived;
  for (const auto& [number, part] : parts_) arrived.push_back(part.info);
  return arrived;
}

Result<void> CodedMultipart::OpenUpload::check(std::span<const PartInfo> wanted) const {
  GODWIT_CHECK(check_parts(wanted));
  for (const PartInfo& part : wanted) {
    const auto found = parts_.find(part.number);
    if (found == parts_.end() || found->second.info.etag != part.etag) {
      return part_mismatch(part.number);
    }
    const bool late = coded_.finished() || part.number < next_;
    if (found->second.bytes && late) {
      return fail(Code::invalid_argument,
                  fmt::format("part {} arrived after later parts were encoded", part.number));
    }
  }
  for (const auto& [number, part] : parts_) {
    const bool listed = std::ranges::find(wanted, number, &PartInfo::number) != wanted.end();
    if (!part.bytes && !listed) {
      return fail(Code::invalid_argument,
                  fmt::format("part {} is already encoded and cannot be omitted", number));
    }
  }
  return {};
}

Task<void> CodedMultipart::OpenUpload::finish(const Context& context,
                                              std::span<const PartInfo> wanted) {
  while (is_encoding_) GODWIT_CO_CHECK(co_await changed_.wait(context));
  GODWIT_CO_CHECK(check(wanted));
  is_encoding_ = true;
  Result<void> done = co_await encode_rest(context, wanted);
  is_encoding_ = false;
  changed_.notify_all();
  co_return done;
}

Task<void> CodedMultipart::OpenUpload::encode_rest(const Context& context,
                                                   std::span<const PartInfo> wanted) {
  for (const PartInfo& part : wanted) {
    if (part.number < next_) continue;
    // The final part list may have gaps in its numbering, so jump to this part's number.
    next_ = part.number;
    GODWIT_CO_CHECK(co_await encode_next(context));
  }
  if (sent_before_ > 0) {
    co_return fail(Error(Code::invalid_argument, "the part list omits an already stored part")
                       .with_hint("restart the upload"));
  }
  co_return co_await coded_.finish(context);
}

CodedMultipart::CodedMultipart(World& world, Store& inner, EncodingWriter& writer)
    : world_(world), inner_(inner), writer_(writer) {}

CodedMultipart::~CodedMultipart() = default;

Result<std::shared_ptr<CodedMultipart::OpenUpload>> CodedMultipart::find(
    const UploadId& upload) const {
  const auto found = open_.find(upload.id);
  if (found == open_.end() || found->second->id.key != upload.key) return no_such_upload();
  return found->second;
}

Result<void> CodedMultipart::check_upload_limit() const {
  if (open_.size() < kMaxOpenUploads) return {};
  return fail(Error(Code::limit_exceeded, "too many uploads are open").with(Retry::later));
}

std::shared_ptr<CodedMultipart::OpenUpload> CodedMultipart::add(const UploadId& upload,
                                                                const UploadEncoding& begun,
                                                                const UploadSoFar& before) {
  auto open = std::make_shared<OpenUpload>(world_, inner_, writer_.part_cut(), upload, begun,
                                           before, buffered_);
  return open_.try_emplace(upload.id, std::move(open)).first->second;
}

Task<UploadId> CodedMultipart::create(const Context& context, const std::string& key,
                                      const PutOptions& options) {
  GODWIT_CO_CHECK(check_not_encoded(options.metadata));
  if (!writer_.changes()) co_return co_await inner_.multipart()->create(context, key, options);
  GODWIT_CO_CHECK(check_upload_limit());
  const UploadEncoding begun{.coding = writer_.new_coding(key), .etag = options.content_etag};
  const PutOptions here = writer_.with_encoding(options, begun.coding, std::nullopt, begun.etag);
  GODWIT_CO_TRY(UploadId upload, co_await inner_.multipart()->create(context, key, here));
  const PutOptions encoding = writer_.with_encoding({}, begun.coding, std::nullopt, begun.etag);
  upload = with_encoding_fields(std::move(upload), encoding.metadata);
  add(upload, begun, {});
  co_return upload;
}

Task<PartInfo> CodedMultipart::put_part(const Context& context, const UploadId& upload,
                                        PartPosition position, Upload part) {
  if (!is_encoded(upload)) {
    co_return co_await inner_.multipart()->put_part(context, upload, position, part);
  }
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(const std::shared_ptr<OpenUpload> open, find(upload));
  if (position.number == 0 || position.number > kMaxPartCount || part.size > kLargestPart) {
    co_return fail(Code::invalid_argument,
                   fmt::format("parts are numbered from 1 to {} and have at most {}", kMaxPartCount,
                               format_bytes(kLargestPart)));
  }
  co_return co_await open->put(context, position.number, part);
}

/// Downloads and re-uploads the range: a server-side copy would skip compression and encryption.
Task<PartInfo> CodedMultipart::copy_part(const Context& context, const UploadId& upload,
                                         PartPosition position, const CopySource& source) {
  co_return co_await put_copied_part(context, *this, upload, position, source);
}

Task<std::vector<PartInfo>> CodedMultipart::parts(const Context& context, const UploadId& upload) {
  if (!is_encoded(upload)) co_return co_await inner_.multipart()->parts(context, upload);
  GODWIT_CO_CHECK(context.check());
  if (const auto open = find(upload)) co_return (*open)->parts();
  GODWIT_CO_TRY(const std::shared_ptr<OpenUpload> open, co_await resume(context, upload));
  co_return open->parts();
}

/// Resumes an upload that another process started.
Task<std::shared_ptr<CodedMultipart::OpenUpload>> CodedMultipart::resume(const Context& context,
                                                                         const UploadId& upload) {
  GODWIT_CO_CHECK(check_upload_limit());
  GODWIT_CO_TRY(const UploadEncoding begun, writer_.resumed_encoding(encoding_fields_of(upload)));
  const UploadId inner_id = inner_upload(upload);
  GODWIT_CO_TRY(const std::vector<PartInfo> arrived,
                co_await inner_.multipart()->parts(context, inner_id));
  const UploadSoFar before = read_notes(upload.notes, arrived, begun.coding);
  co_return add(upload, begun, before);
}

Task<PutResult> CodedMultipart::complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) {
  GODWIT_CO_TRY(const PutOptions here,
                co_await writer_.with_stored_etag(context, upload.key, options));
  if (!is_encoded(upload)) {
    co_return co_await inner_.multipart()->complete(context, upload, parts, here);
  }
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(const std::shared_ptr<OpenUpload> open, find(upload));
  GODWIT_CO_CHECK(co_await open->finish(context, parts));
  const auto& [coding, etag] = open->begun;
  const PutOptions marked = writer_.with_encoding(here, coding, std::nullopt, etag);
  Result<PutResult> stored = co_await open->coded().complete(context, marked);
  if (stored || open->coded().was_refused()) {
    open_.erase(upload.id);
    open->end();
  }
  if (!stored) co_return stored;
  co_return EncodingWriter::plaintext_result(*stored, etag, open->coded().md5());
}

Task<void> CodedMultipart::abort(const Context& context, const UploadId& upload) {
  if (const auto open = find(upload)) {
    open_.erase(upload.id);
    (*open)->end();
  }
  const UploadId inner_id = inner_upload(upload);
  co_return co_await inner_.multipart()->abort(context, inner_id);
}

/// Lists unfinished uploads. Uploads open in this process get the same ID that `create` returned.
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
