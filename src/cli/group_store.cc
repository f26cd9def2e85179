#include "cli/group_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "http/url.h"
#include "store/apart.h"
#include "store/coding/coding_spec.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"
#include "store/schemes/schemes.h"
#include "world/signal.h"

namespace godwit::cli {
namespace {

constexpr std::string_view kMetadataHeader = "x-godwit-meta-";
constexpr std::size_t kConcurrentDeletes = 32;

Result<ObjectInfo> object_info_of(const std::string& key, const http::Headers& headers) {
  const auto header = [&](const char* name) {
    return std::string(headers.find(name).value_or(""));
  };
  const std::string range = header("Content-Range");  // "bytes FIRST-LAST/SIZE"
  const auto size =
      s3::to_size(range.empty() ? header("Content-Length") : range.substr(range.find('/') + 1));
  if (!size) return fail(Code::corrupted, "the daemon's response has no valid Content-Length");
  ObjectInfo info{.key = key,
                  .size = *size,
                  .etag = s3::unquote(header("ETag")),
                  .modified = s3::parse_http_date(header("Last-Modified")).value_or(WallTime()),
                  .metadata = {.content_type = header("Content-Type"),
                               .cache_control = header("Cache-Control"),
                               .content_disposition = header("Content-Disposition"),
                               .content_encoding = header("Content-Encoding"),
                               .content_language = header("Content-Language"),
                               .expires = header("Expires")}};
  for (const auto& [name, value] : headers.fields()) {
    if (lower(name).starts_with(kMetadataHeader))
      info.metadata.user[name.substr(kMetadataHeader.size())] = value;
  }
  return info;
}

http::Headers put_headers_of(const PutOptions& options) {
  const Metadata& metadata = options.metadata;
  http::Headers headers;
  const auto set = [&headers](const char* name, const std::string& value) {
    if (!value.empty()) headers.set(name, value);
  };
  set("Content-Type", metadata.content_type);
  set("Cache-Control", metadata.cache_control);
  set("Content-Disposition", metadata.content_disposition);
  set("Content-Encoding", metadata.content_encoding);
  set("Content-Language", metadata.content_language);
  set("Expires", metadata.expires);
  auto user = metadata.user;
  // `sync` recognises an unchanged file by this time.
  if (options.modified) user.try_emplace(kModifiedMetadata, s3::mtime_text(*options.modified));
  for (const auto& [name, value] : user) headers.set(std::string(kMetadataHeader) + name, value);
  return headers;
}

/// Makes the outage of a store retryable, because the next request waits for the failover.
template <class T>
Result<T> with_failover(Result<T> result) {
  if (result || result.error().code() != Code::unavailable || result.error().where().store.empty())
    return result;
  return fail(std::move(result).error().with(Retry::later));
}

class GroupListing final : public Listing {
 public:
  GroupListing(ServiceClient& client, const std::string& path, const std::string& root,
               const ListOptions& options)
      : client_(client),
        query_(fmt::format("{}?prefix={}&delimiter={}", path, url_encode(root + options.prefix),
                           options.depth == Depth::level ? "%2F" : "")),
        root_size_(root.size()),
        last_(root + options.start_after) {}

  Task<std::vector<ListEntry>> next(const Context& /*context*/) override {
    std::vector<ListEntry> entries;
    if (!has_more_) co_return entries;
    GODWIT_CO_TRY(const auto page,
                  co_await client_.get(query_ + "&start_after=" + url_encode(last_)));
    has_more_ = page.value("more", false);
    for (const auto& object : page.value("objects", ServiceClient::Json::array())) {
      last_ = object.value("key", "");
      entries.push_back(
          {.key = last_.substr(std::min(root_size_, last_.size())),
           .size = object.value("size", Bytes{0}),
           .etag = object.value("etag", ""),
           .modified = s3::parse_timestamp(object.value("modified", "")).value_or(WallTime()),
           .is_prefix = object.value("prefix", false)});
    }
    co_return entries;
  }

 private:
  ServiceClient& client_;
  std::string query_;
  std::size_t root_size_;
  std::string last_;
  bool has_more_ = true;
};

/// The calls ignore their context, because the client applies the command's own.
class GroupStore final : public Store {
 public:
  GroupStore(ServiceClient client, const std::string& group, std::string prefix)
      : client_(std::move(client)),
        path_(group_path(group, "/objects")),
        prefix_(std::move(prefix)),
        identity_{.scheme = "group",
                  .url = group + ":" + prefix_,
                  .location = "group:" + group + "/" + prefix_} {}

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }

  Task<ObjectInfo> head(const Context& /*context*/, const std::string& key) override {
    Result<http::Headers> headers = co_await client_.head(path_of(key));
    if (!headers) co_return fail(std::move(headers).error().at(location_of(*this, "head", key)));
    GODWIT_CO_TRY(ObjectInfo info, object_info_of(key, *headers));
    info.label = headers->find("X-Godwit-Version").value_or("");
    co_return info;
  }
  Task<GetResult> get(const Context& /*context*/, const std::string& key,
                      const GetOptions& options) override {
    ServiceCall call{.path = path_of(key)};
    if (const auto& range = options.range; range && range->size > 0) {
      call.headers.set("Range",
                       fmt::format("bytes={}-{}", range->offset, range->offset + range->size - 1));
    }
    GODWIT_CO_TRY(http::Response response, co_await client_.open_response(call));
    GODWIT_CO_TRY(ObjectInfo info, object_info_of(key, response.headers));
    co_return GetResult{std::move(info), std::move(response.body)};
  }
  Task<PutResult> put(const Context& /*context*/, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    const ServiceCall call{.method = "PUT",
                           .path = path_of(key),
                           .headers = put_headers_of(options),
                           .content = upload.body,
                           .content_size = upload.size};
    GODWIT_CO_TRY(const auto receipt, with_failover(co_await client_.call(call)));
    co_return PutResult{receipt.value("etag", "")};
  }
  Task<PutResult> copy(const Context& /*context*/, const std::string& /*key*/,
                       const CopySource& /*source*/, const PutOptions& /*options*/) override {
    co_return fail(Code::unsupported, "the daemon's API cannot copy objects");
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& /*options*/) override {
    std::vector<Result<void>> outcomes(keys.size());
    TaskGroup deletes(context.world().executor());
    for (std::size_t i = 0; i < keys.size(); ++i)
      deletes.spawn(store_result(remove_key(keys[i]), outcomes[i]));
    co_await deletes.join();
    co_return outcomes;
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<GroupListing>(client_, path_, prefix_, options);
  }
  Multipart* multipart() override { return nullptr; }
  Task<void> flush(const Context& /*context*/) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

 private:
  [[nodiscard]] std::string path_of(const std::string& key) const {
    return fmt::format("{}/{}", path_, url_encode(prefix_ + key));
  }
  Task<void> remove_key(const std::string& key) {
    const ServiceCall call{.method = "DELETE", .path = path_of(key)};
    auto removed = with_failover(co_await client_.call(call));
    if (!removed && removed.error().retry() == Retry::later) removed = co_await client_.call(call);
    GODWIT_CO_CHECK(removed);
    co_return Result<void>();
  }

  ServiceClient client_;
  std::string path_;
  std::string prefix_;
  StoreIdentity identity_;
  Capabilities capabilities_{.user_metadata = true, .max_removes = kConcurrentDeletes};
};

}  // namespace

std::optional<GroupLocation> group_location(Session& session, const ServiceOptions& service,
                                            const std::string& text) {
  const std::size_t colon = text.find(':');
  if (!service.group.empty() && !text.starts_with(service.group + ":"))
    return GroupLocation{service.group, text};
  if (colon == std::string::npos || text.find('/') < colon) return std::nullopt;
  GroupLocation location{text.substr(0, colon), text.substr(colon + 1)};
  if (!service.group.empty()) return location;
  const Config& config = session.config();
  if (config.remotes.contains(location.group) || config.unusable.contains(location.group) ||
      std::ranges::count(scheme_names(), location.group) > 0)
    return std::nullopt;
  if (std::ranges::count(config.groups, location.group) == 0 && !names_daemon(session, service))
    return std::nullopt;
  return location;
}

Result<void> check_api_options(Session& session, const ServiceOptions& service,
                               const std::string& text) {
  if (group_location(session, service, text)) return {};
  return session.only_for("GROUP:KEY", "--api --token-file");
}

Result<std::unique_ptr<Store>> open_group(Session& session, const ServiceOptions& service,
                                          const std::string& group, std::string prefix) {
  GODWIT_TRY(ServiceClient client, ServiceClient::make(session, service));
  return std::make_unique<GroupStore>(std::move(client), group, std::move(prefix));
}

Result<std::unique_ptr<Store>> open_folder(Session& session, const ServiceOptions& service,
                                           const std::string& text, Role role) {
  const auto in_group = group_location(session, service, text);
  return in_group ? open_group(session, service, in_group->group, in_group->folder())
                  : session.open_tree(text, role);
}

Result<OpenObject> open_object(Session& session, const ServiceOptions& service,
                               const std::string& text) {
  if (const auto object = group_location(session, service, text)) {
    if (object->key.empty())
      return usage_error(fmt::format("'{}:' does not name an object", object->group),
                         "append a key");
    GODWIT_TRY(auto store, open_group(session, service, object->group, ""));
    return OpenObject{std::move(store), object->key};
  }
  GODWIT_TRY(const Location location, session.locate(text, LocationKind::object));
  GODWIT_TRY(auto store, session.open(location.spec, Role::source));
  return OpenObject{std::move(store), location.key};
}

asio::awaitable<bool> is_folder(Session& session, const OpenObject& object) {
  const ListOptions below{.prefix = object.key + "/", .page_size = 1};
  const std::unique_ptr<Listing> listing = object.store->list(below);
  const auto page = co_await listing->next(session.context());
  co_return page && !page->empty();
}

Task<void> check_not_an_object(Session& session, const ServiceOptions& service,
                               const std::string& text) {
  const Result<OpenObject> object = open_object(session, service, text);
  if (!object || object->key.ends_with('/')) co_return Result<void>();
  const Result<ObjectInfo> info = co_await object->store->head(session.context(), object->key);
  if (!info) co_return Result<void>();
  co_return usage_error(fmt::format("'{}' is an object, not a folder", text),
                        "godwit cp, cat and rm without -r take a single object");
}

Result<void> check_outside_group(Session& session, const ServiceOptions& service,
                                 const std::string& text, const Store& other) {
  const auto in_group = group_location(session, service, text);
  const auto& urls = session.config().store_urls;
  if (!in_group || !urls.contains(in_group->group)) return {};
  for (const std::string& url : urls.at(in_group->group)) {
    GODWIT_TRY(StoreSpec spec, parse_store_url(url, "/"));
    if (spec.scheme != other.identity().scheme) continue;
    GODWIT_CHECK(coding::take_coding(spec));  // this user may be unable to read the key file
    GODWIT_TRY(const auto store, session.open(std::move(spec), Role::source));
    if (const auto apart = check_apart(store->identity(), other.identity()); !apart) {
      return fail(Error(apart.error()).with_context("a store of the group " + in_group->group));
    }
  }
  return {};
}

Task<void> check_bucket_exists(Session& session, const ServiceOptions& service,
                               const std::string& text) {
  const auto in_group = group_location(session, service, text);
  if (!in_group) co_return Result<void>();
  const std::string bucket = in_group->key.substr(0, in_group->key.find('/'));
  if (bucket.empty()) co_return Result<void>();
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, service));
  GODWIT_CO_TRY(const auto role, co_await client.get("/api/v1/role"));
  if (role.value("new_buckets_in", "") != in_group->group) co_return Result<void>();
  auto found = co_await client.get("/api/v1/buckets/" + url_encode(bucket));
  if (found) co_return Result<void>();
  if (found.error().code() != Code::not_found) co_return fail(std::move(found).error());
  // An existing folder whose name is invalid for a bucket is not a typo.
  OpenObject folder{.key = bucket};
  GODWIT_CO_TRY(folder.store, open_group(session, service, in_group->group, ""));
  const bool has_keys = co_await is_folder(session, folder);
  if (has_keys) co_return Result<void>();
  co_return fail(std::move(found).error().with_hint(
      fmt::format("see `godwit bucket list`, or run `godwit bucket create {}`", bucket)));
}

Task<int> print_object(Session& session, const OpenObject& object) {
  const GetOptions options;
  GODWIT_CO_TRY(GetResult got, co_await object.store->get(session.context(), object.key, options));
  std::string buffer(256 * kKiB, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
  for (;;) {
    GODWIT_CO_TRY(const std::size_t count, co_await got.body->read(space));
    if (count == 0) co_return kDone;
    session.streams().out.write(buffer.data(), static_cast<std::streamsize>(count));
    // A closed pipe (`| head`) is not an error. `run_app` reports other write failures.
    if (!session.streams().out) co_return kDone;
  }
}

}  // namespace godwit::cli
