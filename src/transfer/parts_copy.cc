#include "transfer/parts_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "store/etag.h"
#include "transfer/bodies.h"
#include "transfer/part_tries.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

/// If a GET's first byte arrives within this time, one connection can saturate the network link.
constexpr Duration kLowLatency = 10ms;
/// Bytes read from the start of a source file before copying, to detect a rewrite afterwards.
constexpr Bytes kPrefixLength = 4 * kKiB;

/// How one attempt at a multipart copy divides the object into parts and verifies the data.
struct Plan {
  PartLayout layout;
  /// Hash the parts during the transfer, because only one of the two stores can report their MD5s.
  bool hash_parts = false;
  /// The copy's ETag must equal the source's. A mismatch suggests wrongly guessed part sizes.
  bool must_match_source = false;
};

/// The next `size` bytes of another body.
class PartOfBody final : public Body {
 public:
  PartOfBody(Body& whole, Bytes size) : whole_(whole), left_(size) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (left_ == 0) co_return std::size_t{0};
    const auto wanted = static_cast<std::size_t>(std::min<Bytes>(into.size(), left_));
    GODWIT_CO_TRY(const std::size_t count, co_await whole_.read(into.first(wanted)));
    if (count == 0) co_return fail(Code::corrupted, "the source ended before its declared size");
    left_ -= count;
    co_return count;
  }

 private:
  Body& whole_;
  Bytes left_;
};

/// Returns true if a later attempt can still complete an upload that has failed with `error`.
bool can_resume_after(const Error& error) {
  // An upload is bound to the name that its key had at the start. Only a new upload gets another.
  if (error.reason() == Reason::path_conflict) return false;
  return error.retry() == Retry::later || error.code() == Code::cancelled;
}

/// One attempt to copy an object in parts, with the part sizes given by a `Plan`.
class PartsCopy {
 public:
  /// `whole` is the open body of `source`, or null to read each part with a request of its own.
  PartsCopy(const Context& context, const PartsCopyParams& params, const ObjectInfo& source,
            Body* whole, const std::string& target_key, Plan plan)
      : context_(context),
        params_(params),
        source_(source),
        whole_(whole),
        target_key_(target_key),
        plan_(std::move(plan)),
        multipart_(*params.stores.target.multipart()),
        // Ceph RGW decodes the source of a part twice, and so would copy another object.
        in_service_(same_service(params.stores) && !source.key.contains('%')),
        checkpoint_(params.resources.world, params.options.state_directory,
                    params.stores.source.identity().location + "/" + source.key,
                    params.stores.target.identity().location + "/" + target_key),
        put_options_(put_options_for(params.stores, source, params.resources.annotate)),
        streams_(params.resources.world.executor()) {}

  /// Returns false, after aborting the upload, if the parts do not reproduce the source's ETag.
  Task<bool> run() {
    Result<bool> done = co_await upload_all();
    if (!done) {
      if (co_await was_aborted_externally(done.error()))
        done = fail(std::move(done).error().with(Retry::later));
    }
    // The target is unchanged until `complete` is called.
    if (!done && !completes_) done = fail(std::move(done).error().with(Outcome::not_applied));
    const bool keep = !done && can_resume_after(done.error());
    const bool resumable = whole_ == nullptr && !params_.options.state_directory.empty();
    if ((!done && (!keep || !resumable)) || (done && !*done)) co_await abort_upload();
    co_return done;
  }

  [[nodiscard]] Bytes moved() const { return moved_; }

 private:
  Task<bool> upload_all() {
    if (may_be_appended_to()) {
      GODWIT_CO_TRY(beginning_, co_await read_beginning(source_.etag));
    }
    GODWIT_CO_CHECK(co_await open());
    auto sending = whole_ != nullptr ? send_whole() : send_missing();
    GODWIT_CO_CHECK(co_await std::move(sending));
    std::vector<PartInfo> parts;
    std::vector<std::string> md5s;
    for (auto& [number, part] : parts_) {
      md5s.push_back(plan_.hash_parts && !target_returns_md5() ? state_.part_md5s[number]
                                                               : part.etag);
      parts.push_back(std::move(part));
    }
    if (plan_.must_match_source && compose_etag(md5s) != source_.etag) co_return false;
    GODWIT_CO_CHECK(co_await verify_source(md5s));
    PutOptions options = put_options_;
    options.condition = params_.replaced.condition;
    options.etag = params_.replaced.etag;
    completes_ = true;
    GODWIT_CO_CHECK(co_await multipart_.complete(context_, upload_, parts, options));
    // The copy succeeded, so ignore a failure here: a later run discards a leftover checkpoint.
    (void)co_await checkpoint_.remove();
    co_return true;
  }

  /// Accepts a source file that changed during the copy only if the file was appended to, like a
  /// log: rereads the copied range and compares its hash with the uploaded parts. Also compares the
  /// file's first bytes with those read before the copy, to detect a rewritten file.
  Task<void> verify_source(const std::vector<std::string>& md5s) {
    if (!may_be_appended_to()) co_return Result<void>();
    Store& source = params_.stores.source;
    GODWIT_CO_TRY(const ObjectInfo now, co_await source.head(context_, source_.key));
    if (now.etag == source_.etag) co_return Result<void>();
    const std::string sent = compose_etag(md5s).value_or("");
    if (now.size < source_.size || sent.empty()) co_return replaced();
    const GetOptions first{.range = ByteRange{0, source_.size}, .if_match = {}};
    GODWIT_CO_TRY(GetResult got, co_await get(first));
    HashingBody hashing(context_.world(), *got.body, plan_.layout.part_size, {});
    Bytes bytes = 0;
    GODWIT_CO_CHECK(co_await read_through(hashing, bytes));
    GODWIT_CO_TRY(const std::string beginning, co_await read_beginning({}));
    if (hashing.etag() != sent || beginning != beginning_) co_return replaced();
    co_return Result<void>();
  }

  Task<std::string> read_beginning(std::string if_match) {
    const ByteRange range{0, std::min(kPrefixLength, source_.size)};
    const GetOptions options{.range = range, .if_match = std::move(if_match)};
    auto got = co_await get(options);
    if (!got) co_return fail(std::move(got).error().with(Retry::later));
    co_return co_await read_all(*got->body, kPrefixLength);
  }

  /// Sends a GET to the source. An "invalid range" error means that the source object has shrunk.
  Task<GetResult> get(const GetOptions& options) {
    auto got = co_await params_.stores.source.get(context_, source_.key, options);
    if (got || got.error().code() != Code::invalid_argument) co_return got;
    const std::string& name = got.error().service_code();
    const bool is_shorter = name.empty() || name == "InvalidRange";
    if (is_shorter) co_return replaced();
    co_return got;
  }

  [[nodiscard]] bool may_be_appended_to() const {
    return params_.stores.source.capabilities().keeps_modified && !in_service_ && source_.size > 0;
  }

  static std::unexpected<Error> replaced() {
    return fail(Code::precondition_failed, "the source was replaced during the copy");
  }

  /// Resumes the upload of an earlier run, or creates a new upload.
  Task<void> open() {
    const std::optional<UploadState> saved = co_await checkpoint_.load();
    if (saved && whole_ == nullptr && is_of_source(*saved)) {
      GODWIT_CO_TRY(const bool resumed, co_await resume(*saved));
      if (resumed) co_return co_await checkpoint_.begin(state_);
    } else if (saved) {
      // Abort the stale upload now, because its checkpoint is about to be overwritten.
      const UploadId outdated{.key = target_key_, .id = saved->upload_id};
      (void)co_await multipart_.abort(context_, outdated);
    }
    GODWIT_CO_TRY(upload_, co_await multipart_.create(context_, target_key_, put_options_));
    state_ = {.source_etag = source_.etag,
              .size = source_.size,
              .part_size = plan_.layout.part_size,
              .metadata = fingerprint(put_options_.metadata),
              .upload_id = upload_.id,
              .part_md5s = {}};
    co_return co_await checkpoint_.begin(state_);
  }

  [[nodiscard]] bool is_of_source(const UploadState& saved) const {
    return saved.source_etag == source_.etag && saved.size == source_.size &&
           saved.metadata == fingerprint(put_options_.metadata) &&
           saved.part_size == plan_.layout.part_size;
  }

  /// Loads the uploaded parts of `saved`. Returns false if the upload no longer exists.
  Task<bool> resume(const UploadState& saved) {
    context_.world().mark("a copy goes on from what an upload holds");
    upload_ = {.key = target_key_, .id = saved.upload_id, .started = {}, .notes = saved.notes};
    Result<std::vector<PartInfo>> arrived = co_await multipart_.parts(context_, upload_);
    if (!arrived && arrived.error().retry() == Retry::later) co_return fail(Error(arrived.error()));
    if (!arrived) co_return false;
    state_ = saved;
    Bytes bytes = 0;
    for (PartInfo& part : *arrived) {
      if (part.number == 0 || part.number > plan_.layout.count()) continue;
      if (part.size != plan_.layout.part(part.number)) continue;
      if (plan_.hash_parts && !was_verified(part)) continue;
      bytes += part.size;
      parts_[part.number] = std::move(part);
    }
    params_.resources.observer.on_event(
        {.kind = EventKind::resumed, .key = source_.key, .bytes = bytes});
    co_return true;
  }

  [[nodiscard]] bool was_verified(const PartInfo& part) const {
    const auto md5 = state_.part_md5s.find(part.number);
    if (md5 == state_.part_md5s.end()) return false;
    return !target_returns_md5() || md5->second == part.etag;
  }

  /// Uploads all parts from the open body.
  Task<void> send_whole() {
    for (std::uint32_t number = 1; number <= plan_.layout.count(); ++number) {
      PartOfBody body(*whole_, plan_.layout.part(number));
      GODWIT_CO_TRY(PartInfo part, co_await upload_part(number, body));
      parts_[number] = std::move(part);
    }
    // A body reports a bad checksum, or a file that was edited in place, only at its end.
    Bytes excess = 0;
    GODWIT_CO_CHECK(co_await read_through(*whole_, excess));
    if (excess > 0) co_return replaced();
    co_return Result<void>();
  }

  Task<void> send_missing() {
    next_ = 1;
    co_await stream();
    co_await streams_.join();
    if (error_) co_return fail(*std::move(error_));
    co_return Result<void>();
  }

  [[nodiscard]] std::optional<std::uint32_t> take_part() {
    while (next_ <= plan_.layout.count() && parts_.contains(next_)) ++next_;
    if (next_ > plan_.layout.count()) return std::nullopt;
    return next_++;
  }

  asio::awaitable<void> stream() {
    while (!error_) {
      const std::optional<std::uint32_t> number = take_part();
      if (!number) break;
      Result<PartInfo> part = co_await send_with_retries(*number);
      if (!part) {
        if (!error_) error_ = std::move(part).error();
      } else {
        parts_[*number] = *std::move(part);
      }
    }
  }

  asio::awaitable<void> extra_stream() {
    const Bytes before = moved_;
    co_await stream();
    params_.resources.slots.release(error_ ? TransferResult::failed : TransferResult::ok,
                                    moved_ - before);
  }

  /// On a high-latency link, uploads more parts concurrently if the concurrency limit allows.
  void add_streams(Duration first_byte_after) {
    if (std::exchange(has_added_streams_, true) || first_byte_after < kLowLatency) return;
    for (std::size_t i = 1; i < params_.options.part_streams; ++i) {
      if (!params_.resources.slots.try_acquire()) break;
      streams_.spawn(extra_stream());
    }
  }

  Task<PartInfo> send_with_retries(std::uint32_t number) {
    auto send = [this, number] { return send_once(number); };
    co_return co_await send_with_tries(context_, send, params_.resources.progress.retries);
  }

  Task<PartInfo> send_once(std::uint32_t number) {
    if (plan_.layout.part(number) == 0) co_return co_await send_empty(number);
    if (in_service_) {
      Result<PartInfo> copied = co_await copy_part(number);
      if (!must_stream(copied)) co_return copied;
    }
    co_return co_await send(number);
  }

  /// Returns true if the service has refused to copy a part, or has not reported the part's MD5.
  [[nodiscard]] bool must_stream(const Result<PartInfo>& copied) const {
    if (copied) {
      const auto etag = ContentEtag::parse(copied->etag);
      return plan_.must_match_source && target_returns_md5() && (!etag || etag->parts > 0);
    }
    // SeaweedFS rejects even the correct ETag of a multipart source. Streaming the part
    // also fails if the source has really changed.
    return is_refusal(copied.error()) || copied.error().code() == Code::precondition_failed;
  }

  /// Uploads an empty part without reading the source, because stores reject empty ranges.
  Task<PartInfo> send_empty(std::uint32_t number) {
    ViewBody nothing({});
    const Upload part{&nothing, 0};
    const PartPosition position{number, plan_.layout.offset(number)};
    state_.part_md5s[number] = to_hex(md5({}));
    co_return co_await multipart_.put_part(context_, upload_, position, part);
  }

  Task<PartInfo> copy_part(std::uint32_t number) {
    const CopySource from{
        .store = &params_.stores.source,
        .key = source_.key,
        .if_match = source_.etag,
        .range = ByteRange{plan_.layout.offset(number), plan_.layout.part(number)}};
    const PartPosition position{number, plan_.layout.offset(number)};
    co_return co_await multipart_.copy_part(context_, upload_, position, from);
  }

  Task<PartInfo> send(std::uint32_t number) {
    const Bytes size = plan_.layout.part(number);
    GetOptions options;
    if (plan_.layout.count() > 1) options.range = ByteRange{plan_.layout.offset(number), size};
    if (!may_be_appended_to()) options.if_match = source_.etag;
    const MonoTime requested_at = params_.resources.world.mono_now();
    GODWIT_CO_TRY(GetResult got, co_await get(options));
    const bool appended = may_be_appended_to() && got.info.size > source_.size;
    if (got.info.etag != source_.etag && !appended) co_return replaced();
    add_streams(params_.resources.world.mono_now() - requested_at);
    co_return co_await upload_part(number, *got.body);
  }

  Task<PartInfo> upload_part(std::uint32_t number, Body& body) {
    const Bytes size = plan_.layout.part(number);
    MeteredBody metered(body, context_, params_.bandwidth, params_.resources.progress.bytes);
    HashingBody hashing(context_.world(), metered, std::nullopt, {});
    const Upload part{plan_.hash_parts ? static_cast<Body*>(&hashing) : &metered, size};
    const PartPosition position{number, plan_.layout.offset(number)};
    Result<PartInfo> put = co_await multipart_.put_part(context_, upload_, position, part);
    if (!put) co_return put;
    moved_ += size;
    if (plan_.hash_parts) GODWIT_CO_CHECK(co_await verify_part(*put, hashing.etag()));
    const std::vector<std::string> notes = std::exchange(put->notes, {});
    GODWIT_CO_CHECK(co_await checkpoint_.add_notes(notes));
    co_return put;
  }

  Task<void> verify_part(const PartInfo& part, const std::string& md5) {
    if (target_returns_md5() && part.etag != md5) {
      co_return fail(
          Error(Code::corrupted, fmt::format("part {} arrived with the checksum {}, expected {}",
                                             part.number, part.etag, md5))
              .with(Retry::later));
    }
    state_.part_md5s[part.number] = md5;
    co_return co_await checkpoint_.add_part(part.number, md5);
  }

  /// Returns true if the upload was aborted externally, by `godwit prune uploads` or a bucket
  /// lifecycle rule. Checks with the target, because not_found may also refer to the source.
  asio::awaitable<bool> was_aborted_externally(const Error& error) {
    if (error.code() != Code::not_found || upload_.id.empty()) co_return false;
    const Result<std::vector<PartInfo>> arrived = co_await multipart_.parts(context_, upload_);
    const bool is_aborted = !arrived && arrived.error().code() == Code::not_found;
    if (is_aborted) context_.world().mark("an upload was freed by somebody else");
    co_return is_aborted;
  }

  asio::awaitable<void> abort_upload() {
    if (upload_.id.empty()) co_return;
    // Abort on a best-effort basis, even after cancellation. `godwit prune uploads` removes any
    // leftovers.
    const Context last = Context(context_.world()).with_timeout(5s);
    (void)co_await multipart_.abort(last, upload_);
    (void)co_await checkpoint_.remove();
  }

  [[nodiscard]] bool target_returns_md5() const {
    return params_.stores.target.capabilities().put_returns_md5;
  }

  const Context& context_;
  const PartsCopyParams& params_;
  const ObjectInfo& source_;
  Body* whole_;
  const std::string& target_key_;
  Plan plan_;
  Multipart& multipart_;
  bool in_service_;
  Checkpoint checkpoint_;
  PutOptions put_options_;
  UploadId upload_;
  UploadState state_;
  std::string beginning_;                    // the first bytes of a source file
  std::map<std::uint32_t, PartInfo> parts_;  // uploaded parts
  std::uint32_t next_ = 1;
  bool has_added_streams_ = false;
  bool completes_ = false;
  Bytes moved_ = 0;
  std::optional<Error> error_;
  TaskGroup streams_;
};

/// Returns the part layouts to try: those that may reproduce the source's ETag, then a fallback.
Result<std::vector<Plan>> plans_for(const PartsCopyParams& params, const ObjectInfo& info) {
  const Capabilities& from = params.stores.source.capabilities();
  const Capabilities& to = params.stores.target.capabilities();
  std::vector<Plan> plans;
  const auto token = from.etag_is_md5 ? ContentEtag::parse(info.etag) : std::nullopt;
  const bool has_even_parts = info.part_size != Bytes{0};
  if (token && token->parts > 0 && has_even_parts) {
    const std::vector<Bytes> sizes = info.part_size ? std::vector<Bytes>{*info.part_size}
                                                    : guess_part_sizes(info.size, token->parts);
    for (const Bytes part_size : sizes) {
      const PartLayout layout{info.size, part_size};
      if (fits(layout, to)) plans.push_back({layout, !to.put_returns_md5, true});
    }
    // The source's part size is known, so an ETag mismatch means corruption. Try no other layout.
    if (info.part_size && !plans.empty()) return plans;
  }
  const std::optional<PartLayout> own = choose_layout(info.size, params.options.part_size, to);
  if (!own && plans.empty()) {
    return fail(
        Code::invalid_argument,
        fmt::format("an object of {} exceeds the target's size limit", format_bytes(info.size)));
  }
  if (own) plans.push_back({*own, to.put_returns_md5, false});
  return plans;
}

/// Returns the plan to try after `error`, if the target may have refused the layout of `failed`.
std::optional<Plan> plan_after(const Error& error, const Plan& failed,
                               const PartsCopyParams& params, const ObjectInfo& info) {
  if (!is_refusal(error) || is_portable(failed.layout)) return std::nullopt;
  const Capabilities& to = params.stores.target.capabilities();
  const auto layout = portable_layout(info.size, failed.layout.count(), to);
  if (!layout) return std::nullopt;
  return Plan{*layout, to.put_returns_md5, false};
}

Error parts_mismatch(const ObjectInfo& source) {
  return Error(Code::corrupted, "the uploaded parts do not match the source's ETag " + source.etag)
      .with(Retry::later);
}

}  // namespace

Task<Bytes> copy_in_parts(const Context& context, const PartsCopyParams& params,
                          const std::string& source_key, const std::string& target_key) {
  GODWIT_CO_TRY(const ObjectInfo info, co_await params.stores.source.head(context, source_key));
  GODWIT_CO_TRY(std::vector<Plan> plans, plans_for(params, info));
  Bytes moved = 0;
  for (std::size_t i = 0; i < plans.size(); ++i) {
    PartsCopy copy(context, params, info, nullptr, target_key, plans[i]);
    const Result<bool> done = co_await copy.run();
    moved += copy.moved();
    if (done && *done) co_return moved;
    if (done) continue;
    const std::optional<Plan> next = plan_after(done.error(), plans[i], params, info);
    if (!next) co_return fail(Error(done.error()));
    plans.resize(i + 1);
    plans.push_back(*next);
  }
  co_return fail(parts_mismatch(info));
}

Task<void> stream_in_parts(const Context& context, const PartsCopyParams& params, GetResult& source,
                           const std::string& target_key) {
  GODWIT_CO_TRY(const std::vector<Plan> plans, plans_for(params, source.info));
  Plan plan = plans.front();
  // The body can be read only once, so a wrongly guessed layout must not fail the copy.
  if (plans.size() > 1) plan = {plan.layout, params.stores.target.capabilities().put_returns_md5};
  PartsCopy copy(context, params, source.info, source.body.get(), target_key, plan);
  Result<bool> done = co_await copy.run();
  const auto next = done ? std::nullopt : plan_after(done.error(), plan, params, source.info);
  if (next) {
    source.body.reset();  // frees the connection for the ranged GETs
    PartsCopy again(context, params, source.info, nullptr, target_key, *next);
    done = co_await again.run();
  }
  GODWIT_CO_TRY(const bool matches, std::move(done));
  if (!matches) co_return fail(parts_mismatch(source.info));
  co_return Result<void>();
}

}  // namespace godwit::transfer
