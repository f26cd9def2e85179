#include "store/memory/memory_store.h"

#include <algorithm>
#include <map>
#include <utility>

#include "store/driver.h"
#include "store/errors.h"
#include "store/etag.h"
#include "store/objects.h"
#include "store/receive.h"

namespace godwit {

struct MemoryObject {
  ObjectInfo info;
  std::shared_ptr<const std::string> bytes;
};

struct MemoryUpload {
  std::string key;
  WallTime started{};
  std::map<std::uint32_t, std::string> parts;
  std::optional<Metadata> like_s3 = {};  ///< with S3 semantics: metadata given to `create`
};

class MemoryBucket {
 public:
  std::map<std::string, MemoryObject> objects;
  std::map<std::string, MemoryUpload> uploads;
  std::uint64_t last_upload = 0;
};

namespace {

constexpr std::size_t kRemoveBatchSize = 1000;
/// Never occurs in UTF-8, so a prefix plus this byte sorts after all keys with that prefix.
constexpr char kAfterPrefix = '\xff';

/// A body that keeps its bytes alive even if the object is replaced.
class SharedBody final : public Body {
 public:
  SharedBody(std::shared_ptr<const std::string> bytes, ByteRange range)
      : bytes_(std::move(bytes)), range_(range) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    const auto count = static_cast<std::size_t>(std::min<Bytes>(into.size(), range_.size - at_));
    std::copy_n(as_bytes(*bytes_).begin() + static_cast<std::ptrdiff_t>(range_.offset + at_), count,
                into.begin());
    at_ += count;
    co_return count;
  }
  Result<void> rewind() override {
    at_ = 0;
    return {};
  }

 private:
  std::shared_ptr<const std::string> bytes_;
  ByteRange range_;
  Bytes at_ = 0;
};

Task<std::string> receive(const Context& context, Upload upload) {
  Result<std::string> bytes = co_await read_all(*upload.body, upload.size);
  GODWIT_CO_CHECK(context.check());
  const bool longer = !bytes && bytes.error().code() == Code::limit_exceeded;
  if (longer || (bytes && bytes->size() != upload.size)) co_return wrong_length(upload);
  co_return bytes;
}

class MemoryListing final : public Listing {
 public:
  MemoryListing(std::shared_ptr<MemoryBucket> bucket, ListOptions options)
      : bucket_(std::move(bucket)), options_(std::move(options)), after_(options_.start_after) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(context.check());
    std::vector<ListEntry> page;
    while (page.size() < options_.page_size) {
      const auto found = next_object();
      if (found == bucket_->objects.end()) break;
      ListEntry entry = entry_of(found->second.info);
      // Skip all keys under a common prefix.
      after_ = entry.is_prefix ? entry.key + kAfterPrefix : entry.key;
      if (entry.key <= options_.start_after) continue;
      if (!options_.end_before.empty() && entry.key >= options_.end_before) break;
      page.push_back(std::move(entry));
    }
    co_return page;
  }

 private:
  using Objects = std::map<std::string, MemoryObject>;

  /// Returns the first object after `after_` that has the prefix, or the end iterator.
  [[nodiscard]] Objects::const_iterator next_object() const {
    const Objects& objects = bucket_->objects;
    const auto at = after_ < options_.prefix ? objects.lower_bound(options_.prefix)
                                             : objects.upper_bound(after_);
    return at != objects.end() && at->first.starts_with(options_.prefix) ? at : objects.end();
  }

  /// Returns the listing entry for an object: the object itself, or its common prefix.
  [[nodiscard]] ListEntry entry_of(const ObjectInfo& info) const {
    const std::size_t slash = options_.depth == Depth::level
                                  ? info.key.find('/', options_.prefix.size())
                                  : std::string::npos;
    if (slash == std::string::npos) return row_of(info);
    return {.key = info.key.substr(0, slash + 1), .is_prefix = true};
  }

  std::shared_ptr<MemoryBucket> bucket_;
  ListOptions options_;
  std::string after_;
};

class MemoryStore final : public Driver, public Multipart {
 public:
  MemoryStore(World& world, const std::string& name, std::shared_ptr<MemoryBucket> bucket)
      : world_(world), bucket_(std::move(bucket)) {
    identity_ = {.scheme = "memory",
                 .url = "memory:" + name,
                 .service = "memory:" + name,
                 .location = "memory:" + name + "/"};
    capabilities_.put_if_absent = capabilities_.put_if_match = capabilities_.get_if_match = true;
    capabilities_.remove_if_match = true;
    capabilities_.list_has_etag = capabilities_.etag_is_md5 = capabilities_.put_returns_md5 = true;
    capabilities_.list_after_write = capabilities_.list_from_anywhere = true;
    capabilities_.user_metadata = capabilities_.tags = true;
    capabilities_.server_side_copy = capabilities_.multipart = capabilities_.s3_uploads = true;
    capabilities_.max_parts = 10'000;
    capabilities_.max_removes = kRemoveBatchSize;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return this; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const MemoryObject* object, find("head", key));
    co_return object->info;
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const MemoryObject* object, find("get", key));
    if (!options.if_match.empty() && options.if_match != object->info.etag) {
      co_return located<GetResult>(version_mismatch(), "get", key);
    }
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object->info.size), "get", key));
    co_return GetResult{object->info, std::make_unique<SharedBody>(object->bytes, range)};
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    co_return located(co_await put_here(context, key, upload, options), "put", key);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_CHECK(located(check_key(key), "copy", key));
    auto* from = dynamic_cast<MemoryStore*>(&source.store->driver());
    if (from == nullptr) co_return fail(Code::unsupported, "the source is not a memory: store");
    GODWIT_CO_TRY(const MemoryObject* object, from->find("copy", source.key));
    if (!source.if_match.empty() && source.if_match != object->info.etag) {
      co_return from->located<PutResult>(version_mismatch(), "copy", source.key);
    }
    PutOptions kept = options;
    if (source.metadata == MetadataFrom::source) kept.metadata = object->info.metadata;
    const std::shared_ptr<const std::string> bytes = object->bytes;
    co_return commit(key, bytes, to_hex(md5(as_bytes(*bytes))), kept);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    std::vector<Result<void>> outcome;
    for (const std::string& key : keys) {
      const auto found = bucket_->objects.find(key);
      const bool exists = found != bucket_->objects.end();
      if (exists && !options.if_match.empty() && found->second.info.etag != options.if_match) {
        outcome.push_back(located<void>(version_mismatch(), "remove", key));
        continue;
      }
      if (exists) bucket_->objects.erase(found);
      outcome.emplace_back();
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<MemoryListing>(bucket_, options);
  }

  Task<void> flush(const Context&) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

  // The `Multipart` interface.

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_CHECK(located(check_key(key), "create upload", key));
    const std::string id = std::to_string(++bucket_->last_upload);
    bucket_->uploads[id] = {.key = key, .started = world_.wall_now(), .parts = {}};
    if (options.s3_etag) bucket_->uploads[id].like_s3 = options.metadata;
    co_return UploadId{key, id, {}};
  }

  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(std::string bytes, co_await receive(context, part));
    co_return store_part(upload, position, std::move(bytes));
  }

  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    co_return co_await put_copied_part(context, *this, upload, position, source);
  }

  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const MemoryUpload* open, find_upload(upload));
    std::vector<PartInfo> arrived;
    for (const auto& [number, bytes] : open->parts) {
      arrived.push_back({number, bytes.size(), to_hex(md5(as_bytes(bytes)))});
    }
    co_return arrived;
  }

  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const MemoryUpload* open, find_upload(upload));
    GODWIT_CO_CHECK(located(check_parts(parts), "complete", upload.key));
    auto bytes = std::make_shared<std::string>();
    for (const PartInfo& part : parts) {
      const auto found = open->parts.find(part.number);
      if (found == open->parts.end() || to_hex(md5(as_bytes(found->second))) != part.etag) {
        co_return located<PutResult>(part_mismatch(part.number), "complete", upload.key);
      }
      *bytes += found->second;
    }
    PutOptions kept = options;
    // The metadata comes from `create`, not from `complete`, as in S3.
    if (open->like_s3) kept.metadata = *open->like_s3;
    Result<PutResult> stored = commit(upload.key, bytes, compose_etag(parts).value(), kept);
    if (stored) bucket_->uploads.erase(upload.id);
    co_return stored;
  }

  Task<void> abort(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(context.check());
    if (find_upload(upload)) bucket_->uploads.erase(upload.id);
    co_return Result<void>();
  }

  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override {
    GODWIT_CO_CHECK(context.check());
    std::vector<UploadId> open;
    for (const auto& [id, upload] : bucket_->uploads) {
      if (upload.key.starts_with(prefix)) open.push_back({upload.key, id, upload.started});
    }
    co_return open;
  }

 private:
  Result<const MemoryObject*> find(const char* operation, const std::string& key) const {
    const auto found = bucket_->objects.find(key);
    if (found != bucket_->objects.end()) return &found->second;
    return located<const MemoryObject*>(no_such_object(), operation, key);
  }

  Result<MemoryUpload*> find_upload(const UploadId& upload) {
    const auto found = bucket_->uploads.find(upload.id);
    if (found != bucket_->uploads.end() && found->second.key == upload.key) return &found->second;
    return located<MemoryUpload*>(no_such_upload(), "upload", upload.key);
  }

  Task<PutResult> put_here(const Context& context, const std::string& key, Upload upload,
                           const PutOptions& options) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_CHECK(check_key(key));
    GODWIT_CO_TRY(std::string received, co_await receive(context, upload));
    auto bytes = std::make_shared<const std::string>(std::move(received));
    std::string etag = to_hex(md5(as_bytes(*bytes)));
    GODWIT_CO_CHECK(check_md5(options.content_etag, etag));
    co_return commit(key, std::move(bytes), std::move(etag), options);
  }

  Result<PutResult> commit(const std::string& key, std::shared_ptr<const std::string> bytes,
                           std::string etag, const PutOptions& options) {
    const auto found = bucket_->objects.find(key);
    const bool exists = found != bucket_->objects.end();
    const bool refused = (options.condition == Condition::absent && exists) ||
                         (options.condition == Condition::matches &&
                          (!exists || found->second.info.etag != options.etag));
    if (refused) {
      return fail(Error(Code::precondition_failed,
                        exists ? "the object has a different version" : "the object does not exist")
                      .at(location_of(*this, "put", key)));
    }
    MemoryObject& object = bucket_->objects[key];
    object.info.key = key;
    object.info.size = bytes->size();
    object.info.etag = etag;
    object.info.modified = world_.wall_now();
    object.info.metadata = options.metadata;
    object.bytes = std::move(bytes);
    return PutResult{std::move(etag)};
  }

  Result<PartInfo> store_part(const UploadId& upload, PartPosition position, std::string bytes) {
    GODWIT_TRY(MemoryUpload * open, find_upload(upload));
    PartInfo info{position.number, bytes.size(), to_hex(md5(as_bytes(bytes)))};
    open->parts[position.number] = std::move(bytes);
    return info;
  }

  World& world_;
  StoreIdentity identity_;
  Capabilities capabilities_;
  std::shared_ptr<MemoryBucket> bucket_;
};

}  // namespace

SchemeInfo memory_scheme() {
  auto buckets = std::make_shared<std::map<std::string, std::shared_ptr<MemoryBucket>>>();
  const auto open = [buckets](World& world,
                              const StoreSpec& spec) -> Result<std::unique_ptr<Store>> {
    std::shared_ptr<MemoryBucket>& bucket = (*buckets)[spec.name];
    if (!bucket) bucket = std::make_shared<MemoryBucket>();
    return std::make_unique<MemoryStore>(world, spec.name, bucket);
  };
  return {.scheme = "memory",
          .url = "memory:NAME",
          .description = "An in-memory store for tests. Objects are lost when the process exits.",
          .options = {},
          .open = open};
}

std::unique_ptr<Store> make_memory_store(World& world, const std::string& name) {
  return std::make_unique<MemoryStore>(world, name, std::make_shared<MemoryBucket>());
}

}  // namespace godwit
