#include "store/s3/s3_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/driver.h"
#include "store/objects.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_service_listing.h"

namespace godwit::s3 {
namespace {

class ServiceStore final : public Driver, public Multipart {
 public:
  /// `sample` is the store of any bucket of the service.
  ServiceStore(std::unique_ptr<BucketSet> buckets, const Config& config, const Store& sample)
      : buckets_(std::move(buckets)),
        identity_{.scheme = "s3",
                  .url = config.url,
                  .service = "all of " + sample.identity().service,
                  .location = fmt::format("s3 {}/", config.endpoint.to_string())},
        dialect_(config.dialect),
        capabilities_(sample.capabilities()) {}

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override {
    dialect_->restrict(capabilities_);
    return capabilities_;
  }
  Multipart* multipart() override { return this; }
  Task<void> flush(const Context&) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(const ObjectAddress at, address(context, "head", key));
    if (at.key.empty()) {
      GODWIT_CO_TRY(auto object, co_await buckets_->head_object(context, at.bucket));
      if (!object) co_return located<ObjectInfo>(no_such_object(), "head", key);
      co_return *std::move(object);
    }
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find(context, at.bucket));
    GODWIT_CO_TRY(ObjectInfo info, co_await bucket->head(context, at.key));
    info.key = key;
    co_return info;
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(const ObjectAddress at, address(context, "get", key));
    if (at.key.empty()) {
      co_return located(co_await buckets_->get_object(context, at.bucket, options), "get", key);
    }
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find(context, at.bucket));
    GODWIT_CO_TRY(GetResult got, co_await bucket->get(context, at.key, options));
    got.info.key = key;
    co_return got;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_TRY(const ObjectAddress at, address(context, "put", key));
    if (at.key.empty()) {
      co_return located(co_await buckets_->put_object(context, at.bucket, upload, options), "put",
                        key);
    }
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find_or_create(context, at.bucket));
    co_return check_bucket_exists(co_await bucket->put(context, at.key, upload, options), at);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_TRY(const ObjectAddress at, address(context, "copy", key));
    GODWIT_CO_TRY(const CopySource from, co_await in_bucket(context, source));
    if (at.key.empty() || from.key.empty()) {
      co_return co_await copy_by_reading(context, key, source, options);
    }
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find_or_create(context, at.bucket));
    co_return check_bucket_exists(co_await bucket->copy(context, at.key, from, options), at);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<Result<void>> outcome(keys.size());
    std::map<std::string, Batch> batches;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const Result<ObjectAddress> at = address(context, "remove", keys[i]);
      if (!at) {
        outcome[i] = std::unexpected(at.error());
      } else if (at->key.empty()) {
        outcome[i] = located(co_await buckets_->remove_object(context, at->bucket, options),
                             "remove", keys[i]);
      } else {
        batches[at->bucket].keys.push_back(at->key);
        batches[at->bucket].results.push_back(&outcome[i]);
      }
    }
    for (const auto& [name, batch] : batches) {
      const Result<void> removed = co_await remove_from(context, name, batch, options);
      if (removed || removed.error().code() == Code::not_found) continue;
      // Only the error of a whole call is retried, and slows down the following calls.
      if (batch.keys.size() == keys.size()) co_return std::unexpected(removed.error());
      for (Result<void>* const result : batch.results) *result = removed;
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return list_service(*buckets_, options);
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_TRY(const ObjectAddress at, upload_address(context, key));
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find_or_create(context, at.bucket));
    Result<UploadId> upload = co_await bucket->multipart()->create(context, at.key, options);
    if (upload) upload->key = key;
    co_return check_bucket_exists(std::move(upload), at);
  }

  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    GODWIT_CO_TRY(const BucketUpload to, co_await in_bucket(context, upload));
    co_return co_await to.bucket->put_part(context, to.upload, position, part);
  }

  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    GODWIT_CO_TRY(const CopySource from, co_await in_bucket(context, source));
    if (from.key.empty())
      co_return co_await put_copied_part(context, *this, upload, position, source);
    GODWIT_CO_TRY(const BucketUpload to, co_await in_bucket(context, upload));
    co_return co_await to.bucket->copy_part(context, to.upload, position, from);
  }

  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    GODWIT_CO_TRY(const BucketUpload to, co_await in_bucket(context, upload));
    co_return co_await to.bucket->parts(context, to.upload);
  }

  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_TRY(const BucketUpload to, co_await in_bucket(context, upload));
    co_return co_await to.bucket->complete(context, to.upload, parts, options);
  }

  Task<void> abort(const Context& context, const UploadId& upload) override {
    const Result<BucketUpload> to = co_await in_bucket(context, upload);
    if (!to && to.error().code() == Code::not_found) co_return Result<void>();
    GODWIT_CO_CHECK(to);
    co_return co_await to->bucket->abort(context, to->upload);
  }

  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override {
    GODWIT_CO_TRY(const auto names, co_await buckets_->list(context));
    std::vector<UploadId> all;
    for (const auto& [name, created] : names) {
      const bool is_system = name == buckets_->system_bucket();
      const std::string folder = is_system ? std::string(kOwnKeys) : name + "/";
      const bool overlaps = folder.starts_with(prefix) || prefix.starts_with(folder);
      if (!overlaps || !is_bucket_name(name)) continue;
      const std::size_t cut = is_system ? 0 : folder.size();
      const std::string within = std::max(prefix, folder).substr(cut);
      GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find(context, name));
      GODWIT_CO_TRY(auto uploads, co_await bucket->multipart()->list(context, within));
      for (UploadId& upload : uploads) {
        upload.key.insert(0, folder, 0, cut);
        all.push_back(std::move(upload));
      }
    }
    std::ranges::stable_sort(all, {}, &UploadId::key);
    co_return all;
  }

 private:
  /// The keys to delete from one bucket, and where to store the result of each.
  struct Batch {
    std::vector<std::string> keys;
    std::vector<Result<void>*> results;
  };
  struct BucketUpload {
    Multipart* bucket = nullptr;
    UploadId upload;
  };

  Result<ObjectAddress> address(const Context& context, const char* operation,
                                const std::string& key) const {
    GODWIT_CHECK(check_call(context, operation, key));
    if (auto at = address_of(key, buckets_->system_bucket())) return *std::move(at);
    return fail(Error(Code::invalid_argument, "the key is not BUCKET/KEY with a valid bucket name")
                    .at(location_of(*this, operation, key)));
  }

  Result<ObjectAddress> upload_address(const Context& context, const std::string& key) const {
    GODWIT_TRY(ObjectAddress at, address(context, "upload", key));
    if (!at.key.empty()) return at;
    return fail(Error(Code::invalid_argument, "the key of a bucket cannot be uploaded in parts")
                    .at(location_of(*this, "upload", key)));
  }

  /// Makes a write to a bucket that has been deleted retryable. The retry creates the bucket.
  template <class T>
  Result<T> check_bucket_exists(Result<T> written, const ObjectAddress& at) {
    if (written || written.error().reason() != Reason::no_such_bucket) return written;
    buckets_->invalidate(at.bucket);
    return fail(Error(Code::unavailable, "the bucket was deleted concurrently")
                    .at(written.error().where()));
  }

  Task<BucketUpload> in_bucket(const Context& context, UploadId upload) {
    GODWIT_CO_TRY(const ObjectAddress at, upload_address(context, upload.key));
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find(context, at.bucket));
    upload.key = at.key;
    co_return BucketUpload{bucket->multipart(), std::move(upload)};
  }

  static Task<CopySource> in_bucket(const Context& context, CopySource source) {
    if (auto* const from = dynamic_cast<ServiceStore*>(&source.store->driver())) {
      GODWIT_CO_TRY(const ObjectAddress at, from->address(context, "copy", source.key));
      GODWIT_CO_TRY(source.store, co_await from->buckets_->find(context, at.bucket));
      source.key = at.key;
    }
    co_return source;
  }

  /// Copies to or from a bucket object, which the service cannot do itself.
  Task<PutResult> copy_by_reading(const Context& context, const std::string& key,
                                  const CopySource& source, PutOptions options) {
    const GetOptions version{.if_match = source.if_match};
    GODWIT_CO_TRY(GetResult got, co_await source.store->get(context, source.key, version));
    if (source.metadata == MetadataFrom::source) options.metadata = std::move(got.info.metadata);
    co_return co_await put(context, key, Upload{got.body.get(), got.info.size}, options);
  }

  Task<void> remove_from(const Context& context, const std::string& name, const Batch& batch,
                         const RemoveOptions& options) {
    GODWIT_CO_TRY(Store* const bucket, co_await buckets_->find(context, name));
    GODWIT_CO_TRY(auto results, co_await bucket->remove(context, batch.keys, options));
    for (std::size_t i = 0; i < results.size(); ++i) *batch.results[i] = std::move(results[i]);
    Result<void> finished = co_await buckets_->finish_removal(context, name);
    if (!finished) co_return fail(std::move(finished).error().with(Outcome::unknown));
    co_return finished;
  }

  std::unique_ptr<BucketSet> buckets_;
  StoreIdentity identity_;
  std::shared_ptr<const Dialect> dialect_;
  mutable Capabilities capabilities_;
};

}  // namespace

std::optional<ObjectAddress> address_of(std::string_view key, const std::string& system_bucket) {
  if (key.starts_with(kOwnKeys)) return ObjectAddress{system_bucket, std::string(key)};
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  ObjectAddress at{std::string(key.substr(0, slash)), std::string(key.substr(slash + 1))};
  if (!is_bucket_name(at.bucket) || at.bucket == system_bucket) return std::nullopt;
  // A bucket's own `.godwit/` folder belongs to a group that once used the bucket as its store.
  if (!at.key.empty() && !check_user_key(at.key)) return std::nullopt;
  return at;
}

Result<std::unique_ptr<Store>> open_service(World& world, http::Transport& transport,
                                            const Config& config, const StoreSpec& spec,
                                            OpenBucket open) {
  if (!config.prefix.empty()) {
    return fail(Error(Code::invalid_argument, "s3://* cannot have a prefix")
                    .with_hint("write s3://BUCKET/PREFIX for a part of the service"));
  }
  if (!is_bucket_name(config.system_bucket)) {
    return fail(Code::invalid_argument,
                fmt::format("system_bucket: '{}' is not a bucket name", config.system_bucket));
  }
  GODWIT_TRY(const std::unique_ptr<Store> sample, open(config.system_bucket));
  auto buckets = std::make_unique<BucketSet>(world, transport, config, spec, std::move(open));
  return std::make_unique<ServiceStore>(std::move(buckets), config, *sample);
}

}  // namespace godwit::s3
