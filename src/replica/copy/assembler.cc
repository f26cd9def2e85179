#include "replica/copy/assembler.h"

#include <deque>
#include <utility>

#include "base/described.h"
#include "store/errors.h"
#include "store/etag.h"
#include "store/receive.h"
#include "transfer/part_layout.h"
#include "world/for_each.h"

namespace godwit::replica {
namespace {

/// Maximum number of drafts of open uploads. Further uploads are assembled on completion.
constexpr std::size_t kMaxDrafts = 1000;
/// Maximum number of concurrent server-side copies per completion.
constexpr std::size_t kMaxPartCopies = 16;

/// Returns the key of the unreplicated object that names an upload's draft, so that the draft can
/// be aborted after a restart.
std::string draft_key(const std::string& id) { return ".godwit/staged/" + id; }

/// Returns true for the embedded stores, which accept an upload's metadata and ETag on completion.
bool drafts_early(const Store& store) {
  return store.capabilities().s3_uploads && store.capabilities().no_late_writes;
}

/// The data of a part in a store.
struct PartSource {
  std::string key;
  Bytes size = 0;
  std::string md5 = {};            ///< empty: not verified
  RecentBodies* recent = nullptr;  ///< if set and it has the part, the store is not read
};

/// A body that concatenates parts. A damaged part is deleted
/// before its last bytes are returned, and is reported as not_found like any other lost part.
class JoinedParts final : public Body {
 public:
  JoinedParts(const Context& context, Store& store, std::deque<PartSource> parts)
      : context_(context), store_(store), parts_(std::move(parts)) {
    std::erase_if(parts_, [](const PartSource& part) { return part.size == 0; });
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    if (parts_.empty()) co_return 0;
    const PartSource& part = parts_.front();
    if (!hashed_) {
      GODWIT_CO_TRY(GetResult got, co_await open(part));
      if (got.info.size != part.size) co_return co_await drop_damaged(part);
      body_ = std::move(got.body);
      hashed_.emplace(context_.world(), Upload{body_.get(), part.size}, !part.md5.empty());
      left_ = part.size;
    }
    GODWIT_CO_TRY(const std::size_t count, co_await hashed_->upload().body->read(into));
    left_ -= count;
    if (left_ > 0) co_return count;
    GODWIT_CO_CHECK(co_await expect_end(hashed_->upload()));
    const std::string actual = co_await hashed_->md5_or("");
    if (actual != part.md5) co_return co_await drop_damaged(part);
    hashed_.reset();
    body_.reset();
    parts_.pop_front();
    co_return count;
  }

 private:
  Task<GetResult> open(const PartSource& part) {
    const KeptObject* const kept =
        part.recent != nullptr ? part.recent->find_part(part.key) : nullptr;
    is_recent_ = kept != nullptr;
    if (is_recent_) co_return GetResult{{.size = kept->size()}, kept->open({0, kept->size()})};
    const GetOptions whole;
    co_return co_await store_.get(context_, part.key, whole);
  }

  Task<std::size_t> drop_damaged(const PartSource& part) {
    if (is_recent_) {
      part.recent->forget(part.key);  // the store's copy may be intact
      co_return fail(Error(Code::unavailable, "the node's copy of a part was damaged")
                         .with(Outcome::not_applied));
    }
    GODWIT_CO_CHECK(co_await remove_one(context_, store_, part.key));
    co_return fail(Error(Code::not_found, "the part was damaged, and has been deleted")
                       .at(location_of(store_, "get", part.key)));
  }

  const Context& context_;
  Store& store_;
  std::deque<PartSource> parts_;
  std::unique_ptr<Body> body_;          ///< of the first element of `parts_`
  std::optional<HashedUpload> hashed_;  ///< reads `body_`
  Bytes left_ = 0;                      ///< unread bytes of `body_`
  bool is_recent_ = false;              ///< `body_` does not come from the store
};

/// Reads a part only to check its MD5. Errors: as for JoinedParts.
Task<void> verify_part(const Context& context, Store& store, PartSource part) {
  JoinedParts body(context, store, {std::move(part)});
  std::vector<std::byte> buffer(kMiB);
  while (true) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(buffer));
    if (count == 0) co_return Result<void>();
  }
}

/// Writes the object of `upload` by reading the parts, in a layout that suits the store.
Task<PutResult> rewrite_upload(const Context& context, Store& store, RecentBodies& recent,
                               const std::string& key, const transfer::Uploaded& upload,
                               const PutOptions& options) {
  std::deque<PartSource> parts;
  for (const transfer::UploadedPart& part : upload.parts) {
    parts.push_back({part_key(upload.id, part), part.size, part.etag, &recent});
  }
  JoinedParts joined(context, store, std::move(parts));
  const Capabilities& can = store.capabilities();
  const Bytes size = upload.size();
  // With S3's ETags, a single PUT is best: its MD5 can be verified without knowing any part sizes.
  transfer::PrefetchedBody body{.rest = {.body = &joined,
                                         .size = size,
                                         .s3_etag = can.s3_uploads || !upload.etag.contains('-'),
                                         .etag = upload.etag},
                                .is_whole = size == 0};
  if (can.s3_uploads && size > can.max_put_size) {
    const auto count = static_cast<std::uint32_t>(upload.parts.size());
    const auto layout = transfer::portable_layout(size, count, can);
    if (layout) body.rest.part_sizes = {layout->part_size};
  }
  co_return co_await transfer::put_body(context, store, key, body, options);
}

}  // namespace

bool Assembler::downloads_parts() const {
  const Capabilities& can = core_.store.capabilities();
  return !can.no_late_writes && (!can.s3_uploads || !can.server_side_copy || has_streamed_);
}

Task<bool> Assembler::has_object(const Context& context, const std::string& key) const {
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  co_return !entry.record.versions.empty() &&
      (entry.stored.gap == catalog::Gap::none || kind_of(key).has_value_in_catalog);
}

Task<bool> Assembler::has_any_part(const Context& context, const std::string& id) const {
  const std::string prefix = std::string(kPartKeys) + id + '.';
  bool is_found = false;
  const catalog::Catalog::EntryVisitor visit = [&](std::string_view, catalog::Entry& entry) {
    is_found = !entry.record.versions.empty() && entry.stored.gap == catalog::Gap::none;
    return kv::WalkStep{.stops = is_found};
  };
  GODWIT_CO_CHECK(co_await core_.catalog.walk(context, prefix, prefix, visit));
  co_return is_found;
}

Task<UploadRecord> Assembler::find_upload(const Context& context, const std::string& id) const {
  const std::string key = upload_record_key(id);
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  const auto version = core_.winner(entry.record.versions);
  if (!version || !version->content) co_return no_such_upload();
  co_return decode_upload(version->content->value);
}

Task<std::string> Assembler::read_state(const Context& context, std::string key) const {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await core_.store.get(context, key, whole));
  co_return co_await read_all(*got.body, kMaxUploadStateSize);
}

asio::awaitable<void> Assembler::update_draft(const Context& context, const Held& part) {
  GODWIT_ASSERT(kind_of(part.key()).has_draft);
  const bool is_present = (co_await has_object(context, part.key())).value_or(false);
  if (!is_present) recent_.forget(part.key());
  if (!core_.store.capabilities().s3_uploads || part_number_in(part.key()) == 0) co_return;
  if (is_present && !drafts_early(core_.store)) co_return;
  const std::string id = upload_id_in(part.key());
  const auto upload = co_await locks_.acquire(context, id);
  if (!upload) co_return;
  if (is_present) {
    core_.report("add a part to a draft", co_await add_part(context, *upload, part.key()));
  } else {
    core_.report("discard a draft", co_await discard_draft(context, *upload));
  }
}

Task<void> Assembler::add_part(const Context& context, const Held& upload,
                               const std::string& source) {
  if (!drafts_.contains(upload.key())) {
    if (drafts_.size() >= kMaxDrafts) co_return Result<void>();
    const auto record = co_await find_upload(context, upload.key());
    if (is_not_found(record)) co_return Result<void>();  // aborted, or the record arrives later
    GODWIT_CO_CHECK(record);
    const PutOptions options;
    GODWIT_CO_CHECK(co_await create_draft(context, upload, record->key, options));
  }
  GODWIT_CO_TRY(const ObjectInfo part, co_await core_.store.head(context, source));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, source));
  const auto version = core_.winner(entry.record.versions);
  const std::string original = version && version->content ? version->content->etag : "";
  // The part may be a copy of a peer's damaged file, so leave it for the completion to verify.
  if (ContentEtag::parse(original) && original != part.etag) co_return Result<void>();
  co_return co_await copy_part(context, drafts_.at(upload.key()), source, part.size);
}

Task<PutResult> Assembler::assemble(const Context& context, const std::string& key,
                                    const transfer::Uploaded& upload, PutOptions options) {
  Store& store = core_.store;
  options.content_etag = upload.etag;
  // S3 cannot give a multipart object the plain MD5 that a staged PUT must have as its ETag.
  const bool can_copy = store.capabilities().s3_uploads && upload.etag.contains('-');
  const bool fits =
      upload.parts.empty() || upload.parts.back().number <= store.capabilities().max_parts;
  if (!fits || (!can_copy && !drafts_early(store))) {
    co_return co_await rewrite_upload(context, store, recent_, key, upload, options);
  }
  GODWIT_CO_TRY(const Held held, co_await locks_.acquire(context, upload.id));
  const bool has_draft = drafts_.contains(upload.id);
  Result<PutResult> stored;
  if (has_draft) stored = co_await publish(context, upload, options);
  if (!has_draft || is_not_found(stored)) {  // `godwit prune uploads` may have aborted the draft
    auto created = co_await create_draft(context, held, key, options);
    if (created) {
      stored = co_await publish(context, upload, options);
    } else {
      stored = fail(std::move(created).error().with(Outcome::not_applied));
    }
  }
  // The deletion of the parts cleans up after a success.
  drafts_.erase(upload.id);
  if (!stored) core_.report("discard a draft", co_await discard_draft(context, held));
  if (stored || !transfer::is_refusal(stored.error())) co_return stored;
  core_.report("keep the parts of an upload, which is therefore rewritten", stored);
  has_streamed_ = true;
  co_return co_await rewrite_upload(context, store, recent_, key, upload, options);
}

/// Copies the parts that the upload's draft lacks, and turns the draft into the object.
Task<PutResult> Assembler::publish(const Context& context, const transfer::Uploaded& upload,
                                   const PutOptions& options) {
  Draft& draft = drafts_.at(upload.id);
  const auto copy = [&](std::size_t i) {
    return ensure_part(context, draft, upload.id, upload.parts[i]);
  };
  const std::size_t limit = drafts_early(core_.store) ? 1 : kMaxPartCopies;
  auto copied = co_await for_each_index(core_.world, upload.parts.size(), limit, copy);
  if (!copied) co_return fail(std::move(copied).error().with(Outcome::not_applied));
  std::vector<PartInfo> parts;
  for (const transfer::UploadedPart& part : upload.parts) {
    parts.push_back(draft.parts.at(part.number).info);
    if (core_.store.capabilities().put_returns_md5 && parts.back().etag != part.etag) {
      co_return fail(Error(Code::corrupted, "a stored part does not match its MD5")
                         .with(Outcome::not_applied));
    }
  }
  co_return co_await core_.store.multipart()->complete(context, draft.native, parts, options);
}

/// Ensures that `draft` has `part` of the upload `id`, and verifies the part where necessary.
Task<void> Assembler::ensure_part(const Context& context, Draft& draft, const std::string& id,
                                  const transfer::UploadedPart& part) {
  const PartSource source{part_key(id, part), part.size, part.etag, &recent_};
  // The part may have rested on the disk for days. S3 reports the MD5 of each copy instead.
  if (drafts_early(core_.store) && draft.parts[part.number].source != source.key) {
    GODWIT_CO_CHECK(co_await verify_part(context, core_.store, source));
  }
  GODWIT_CO_CHECK(co_await copy_part(context, draft, source.key, source.size));
  PartInfo& copy = draft.parts.at(part.number).info;
  if (!core_.store.capabilities().put_returns_md5 || copy.etag == part.etag)
    co_return Result<void>();
  // The part is damaged, or the ETag of a copy is not an MD5, as in SeaweedFS. Streaming tells.
  has_streamed_ = true;
  JoinedParts body(context, core_.store, {source});
  const PartPosition position{part.number, PartPosition::kAnyOffset};
  const Upload data{&body, part.size};
  GODWIT_CO_TRY(copy,
                co_await core_.store.multipart()->put_part(context, draft.native, position, data));
  co_return Result<void>();
}

/// Copies the part's data `source` into `draft`, unless the draft has that data already.
Task<void> Assembler::copy_part(const Context& context, Draft& draft, std::string source,
                                Bytes size) {
  Store& store = core_.store;
  const PartPosition position{part_number_in(source), PartPosition::kAnyOffset};
  Draft::Part& part = draft.parts[position.number];
  if (part.source == source) co_return Result<void>();
  part = {};
  const Capabilities& can = store.capabilities();
  if ((can.shares_parts || !drafts_early(store)) && can.server_side_copy && size > 0) {
    const CopySource from{.store = &store, .key = source, .size_hint = size};
    auto copied = co_await store.multipart()->copy_part(context, draft.native, position, from);
    has_streamed_ = !copied;
    if (copied) {
      part = {std::move(source), {position.number, size, std::move(copied->etag)}};
      co_return Result<void>();
    }
    core_.report("copy a part server-side, which is therefore streamed", copied);
  }
  JoinedParts body(context, store, {PartSource{source, size, "", &recent_}});
  const Upload data{&body, size};
  GODWIT_CO_TRY(part.info,
                co_await store.multipart()->put_part(context, draft.native, position, data));
  part.source = std::move(source);
  co_return Result<void>();
}

/// Creates an empty draft, which replaces any earlier draft of the upload.
Task<void> Assembler::create_draft(const Context& context, const Held& upload,
                                   const std::string& key, const PutOptions& options) {
  GODWIT_CO_CHECK(co_await discard_draft(context, upload));
  Multipart& multipart = *core_.store.multipart();
  GODWIT_CO_TRY(UploadId native, co_await multipart.create(context, key, options));
  const std::string name = draft_key(upload.key());
  const std::string text = pack(native.key, native.id);
  ViewBody body(as_bytes(text));
  const Upload data{&body, text.size()};
  const PutOptions plain;
  const auto saved = co_await core_.store.put(context, name, data, plain);
  if (!saved) core_.report("discard a draft", co_await multipart.abort(context, native));
  GODWIT_CO_CHECK(saved);
  drafts_[upload.key()] = {std::move(native)};
  co_return Result<void>();
}

/// Aborts the upload's draft, even if an earlier process created the draft.
Task<void> Assembler::discard_draft(const Context& context, const Held& upload) {
  drafts_.erase(upload.key());
  const std::string name = draft_key(upload.key());
  const auto text = co_await read_state(context, name);
  if (is_not_found(text)) co_return Result<void>();
  GODWIT_CO_CHECK(text);
  if (UploadId native; unpack(*text, native.key, native.id)) {
    GODWIT_CO_CHECK(co_await core_.store.multipart()->abort(context, native));
  }
  co_return co_await remove_one(context, core_.store, name);
}

}  // namespace godwit::replica
