#include "store/s3/s3_buckets.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/errors.h"
#include "store/objects.h"
#include "store/s3/s3_multipart.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr const char* kHiddenMetadata = "godwit-hidden";
constexpr const char* kEtagOfEmptyObject = "d41d8cd98f00b204e9800998ecf8427e";

std::string record_key(const std::string& bucket) { return ".godwit/buckets/" + bucket; }

Config without_bucket(Config config) {
  config.bucket.clear();
  config.addressing = Addressing::path;
  return config;
}

Task<void> send_create_bucket(const Context& context, Client& client, const std::string& region) {
  Call call{.operation = "create bucket", .method = "PUT"};
  // S3 rejects the default region as a location.
  const std::string xml =
      region == "us-east-1"
          ? ""
          : fmt::format(
                "<CreateBucketConfiguration><LocationConstraint>{}</LocationConstraint>"
                "</CreateBucketConfiguration>",
                region);
  MemoryBody body(xml);
  call.body = &body;
  call.body_size = xml.size();
  call.body_hash = payload_hash(xml);
  GODWIT_CO_CHECK(co_await client.send_for_text(context, call));
  co_return Result<void>();
}

}  // namespace

bool is_bucket_name(std::string_view name) {
  constexpr std::string_view kCharacters = "abcdefghijklmnopqrstuvwxyz0123456789-.";
  if (name.size() < 3 || name.size() > 63) return false;
  if (name.find_first_not_of(kCharacters) != std::string_view::npos) return false;
  const bool is_ip_address = std::ranges::count(name, '.') == 3 &&
                             name.find_first_not_of("0123456789.") == std::string_view::npos;
  // Each label between dots must start and end with a letter or a digit.
  const std::string labels = fmt::format(".{}.", name);
  return !is_ip_address && !labels.contains("..") && !labels.contains(".-") &&
         !labels.contains("-.");
}

BucketSet::BucketSet(World& world, http::Transport& transport, const Config& config,
                     const StoreSpec& spec, OpenBucket open)
    : client_(world, transport, without_bucket(config), spec),
      open_(std::move(open)),
      locks_(world) {}

bool BucketSet::is_user_bucket(std::string_view name) const {
  return is_bucket_name(name) && name != system_bucket();
}

Task<std::map<std::string, WallTime>> BucketSet::list(const Context& context) {
  Call call{.operation = "list buckets"};
  // The caller may hold the open response of a GET whose body it is about to write.
  call.lane = http::Lane::second;
  const Result<std::string> text = co_await client_.send_for_text(context, call);
  if (!text && text.error().code() == Code::not_found) {
    // Passing not_found on would make every object look deleted.
    co_return fail(Error(Code::unavailable, "the endpoint does not list buckets")
                       .at(client_.error_location(call)));
  }
  GODWIT_CO_CHECK(text);
  auto buckets = parse_bucket_list(*text);
  if (!buckets) co_return fail(std::move(buckets).error().at(client_.error_location(call)));
  existing_.clear();
  for (const auto& [name, created] : *buckets) existing_.insert(name);
  co_return buckets;
}

Result<Store*> BucketSet::store_of(const std::string& name) {
  std::unique_ptr<Store>& store = stores_[name];
  if (!store) {
    GODWIT_TRY(store, open_(name));
  }
  return store.get();
}

Task<Store*> BucketSet::find(const Context& context, const std::string& name) {
  if (!existing_.contains(name)) {
    GODWIT_CO_TRY(const auto buckets, co_await list(context));
    if (!buckets.contains(name)) {
      co_return fail(Error(Code::not_found, fmt::format("there is no bucket '{}'", name))
                         .at(client_.error_location({.operation = "list buckets"})));
    }
  }
  co_return store_of(name);
}

Task<Store*> BucketSet::find_or_create(const Context& context, const std::string& name) {
  if (existing_.contains(name)) co_return store_of(name);
  GODWIT_CO_TRY(const Held bucket, co_await locks_.acquire(context, name));
  Result<Store*> store = co_await create_if_missing(context, bucket);
  // Whatever happened to the bucket, no object has changed.
  if (!store) co_return fail(std::move(store).error().with(Outcome::not_applied));
  co_return store;
}

Task<Store*> BucketSet::create_if_missing(const Context& context, const Held& bucket) {
  const std::string& name = bucket.key();
  Result<Store*> found = co_await find(context, name);
  if (found || found.error().code() != Code::not_found) co_return found;
  if (name != system_bucket()) GODWIT_CO_CHECK(co_await hide_object(context, bucket));
  GODWIT_CO_TRY(Store* const store, store_of(name));
  const Result<void> created =
      co_await send_create_bucket(context, *client_of(store), client_.config().region);
  if (created) existing_.insert(name);
  if (created) co_return store;
  if (created.error().code() != Code::precondition_failed) co_return fail(Error(created.error()));
  // The name is taken, either by a concurrent request or by another account.
  found = co_await find(context, name);
  if (found || found.error().code() != Code::not_found) co_return found;
  co_return fail(
      Error(Code::permission_denied, fmt::format("the bucket name '{}' is taken", name))
          .with_hint(name == system_bucket() ? "set system_bucket in the store's URL" : "")
          .at(created.error().where()));
}

Task<PutResult> BucketSet::put_record(const Context& context, const Held& bucket, Upload upload,
                                      const PutOptions& options) {
  GODWIT_CO_TRY(Store* const system, co_await find_or_create(context, system_bucket()));
  const std::string key = record_key(bucket.key());
  co_return co_await system->put(context, key, upload, options);
}

Task<void> BucketSet::hide_object(const Context& context, const Held& bucket) {
  MemoryBody empty("");
  const PutOptions hidden{.metadata = {.user = {{kHiddenMetadata, "yes"}}}};
  GODWIT_CO_CHECK(co_await put_record(context, bucket, Upload{&empty, 0}, hidden));
  co_return Result<void>();
}

Task<std::optional<ObjectInfo>> BucketSet::describe(const Context& context, const std::string& name,
                                                    WallTime created) {
  const Result<Store*> system = co_await find(context, system_bucket());
  if (!system && system.error().code() != Code::not_found) co_return fail(Error(system.error()));
  std::optional<ObjectInfo> object;
  if (system) {
    const std::string key = record_key(name);
    GODWIT_CO_TRY(object, co_await head_if_exists(context, **system, key));
  }
  if (!object) object = ObjectInfo{.etag = kEtagOfEmptyObject, .modified = created};
  if (object->metadata.user.contains(kHiddenMetadata)) co_return std::nullopt;
  object->key = name + "/";
  co_return object;
}

Task<std::optional<ObjectInfo>> BucketSet::head_object(const Context& context,
                                                       const std::string& name) {
  GODWIT_CO_TRY(const auto buckets, co_await list(context));
  if (!buckets.contains(name)) co_return std::nullopt;
  co_return co_await describe(context, name, buckets.at(name));
}

Task<GetResult> BucketSet::get_object(const Context& context, const std::string& name,
                                      const GetOptions& options) {
  GODWIT_CO_TRY(std::optional<ObjectInfo> object, co_await head_object(context, name));
  if (!object) co_return no_such_object();
  if (!options.if_match.empty() && options.if_match != object->etag) co_return version_mismatch();
  GODWIT_CO_CHECK(resolve_range(options, object->size));
  if (object->size == 0) co_return GetResult{*std::move(object), std::make_unique<MemoryBody>("")};
  GODWIT_CO_TRY(Store* const system, store_of(system_bucket()));
  const std::string key = record_key(name);
  const GetOptions same_version{.range = options.range, .if_match = object->etag};
  GODWIT_CO_TRY(GetResult got, co_await system->get(context, key, same_version));
  got.info.key = object->key;
  co_return got;
}

Task<PutResult> BucketSet::put_object(const Context& context, const std::string& name,
                                      Upload upload, PutOptions options) {
  GODWIT_CO_TRY(const Held bucket, co_await locks_.acquire(context, name));
  GODWIT_CO_TRY(const auto current, co_await head_object(context, name));
  const Condition condition = std::exchange(options.condition, Condition::none);
  if (condition == Condition::absent && current) co_return version_mismatch();
  if (condition == Condition::matches && (!current || current->etag != options.etag)) {
    co_return version_mismatch();
  }
  pending_removals_.erase(name);
  GODWIT_CO_CHECK(co_await create_if_missing(context, bucket));
  co_return co_await put_record(context, bucket, upload, options);
}

Task<void> BucketSet::remove_object(const Context& context, const std::string& name,
                                    const RemoveOptions& options) {
  GODWIT_CO_TRY(const Held bucket, co_await locks_.acquire(context, name));
  GODWIT_CO_TRY(const auto buckets, co_await list(context));
  if (!buckets.contains(name)) co_return Result<void>();
  if (!options.if_match.empty()) {
    GODWIT_CO_TRY(const auto current, co_await describe(context, name, buckets.at(name)));
    if (current && current->etag != options.if_match) co_return version_mismatch();
  }
  // Register first, so that a concurrent delete of the last object retries the removal.
  pending_removals_.insert(name);
  const Result<bool> deleted = co_await delete_if_empty(context, bucket);
  Result<void> removed;
  if (!deleted) removed = std::unexpected(deleted.error());
  if (deleted && !*deleted) removed = co_await hide_object(context, bucket);
  if (!removed) pending_removals_.erase(name);
  co_return removed;
}

Task<void> BucketSet::finish_removal(const Context& context, const std::string& name) {
  if (!pending_removals_.contains(name)) co_return Result<void>();
  GODWIT_CO_TRY(const Held bucket, co_await locks_.acquire(context, name));
  if (pending_removals_.contains(name)) GODWIT_CO_CHECK(co_await delete_if_empty(context, bucket));
  co_return Result<void>();
}

/// Deletes the bucket and then its record. Returns false if the bucket is not empty.
Task<bool> BucketSet::delete_if_empty(const Context& context, const Held& bucket) {
  GODWIT_CO_TRY(Store* const store, store_of(bucket.key()));
  Call call{.operation = "delete bucket", .method = "DELETE"};
  const Result<std::string> deleted = co_await client_of(store)->send_for_text(context, call);
  if (!deleted && deleted.error().code() == Code::precondition_failed) co_return false;
  if (!deleted && deleted.error().code() != Code::not_found) co_return fail(Error(deleted.error()));
  existing_.erase(bucket.key());
  pending_removals_.erase(bucket.key());
  if (!existing_.contains(system_bucket())) co_return true;
  GODWIT_CO_TRY(Store* const system, store_of(system_bucket()));
  const std::string key = record_key(bucket.key());
  Result<void> removed = co_await remove_one(context, *system, key);
  if (!removed) co_return fail(std::move(removed).error().with(Outcome::unknown));
  co_return true;
}

}  // namespace godwit::s3
