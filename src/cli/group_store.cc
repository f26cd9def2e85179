#include "cli/group_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "http/url.h"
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
  const auto size = s3::to_size(header("Content-Length"));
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
        identity_{.scheme = "group", .url = group + ":" + prefix_} {}

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }

  Task<ObjectInfo> head(const Context& /*context*/, const std::string& key) override {
    Result<http::Headers> headers = co_await client_.head(path_of(key));
    if (!headers) co_return fail(std::move(headers).error().at(location_of(*this, "head", key)));
    co_return object_info_of(key, *headers);
  }
  Task<GetResult> get(const Context& /*context*/, const std::string& key,
                      const GetOptions& options) override {
    if (options.range) co_return fail(Code::unsupported, "the CLI reads whole objects of a group");
    GODWIT_CO_TRY(http::Response response, co_await client_.open_response({.path = path_of(key)}));
    GODWIT_CO_TRY(ObjectInfo info, object_info_of(key, response.headers));
    co_return GetResult{std::move(info), std::move(response.body)};
  }
  Task<PutResult> put(const Context& /*context*/, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    ServiceCall call{
        .method = "PUT", .path = path_of(key), .content = upload.body, .content_size = upload.size};
    const Metadata& metadata = options.metadata;
    if (!metadata.content_type.empty()) call.headers.set("Content-Type", metadata.content_type);
    for (const auto& [name, value] : metadata.user)
      call.headers.set(std::string(kMetadataHeader) + name, value);
    GODWIT_CO_TRY(const auto receipt, co_await client_.call(call));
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
    GODWIT_CO_CHECK(co_await client_.call({.method = "DELETE", .path = path_of(key)}));
    co_return Result<void>();
  }

  ServiceClient client_;
  std::string path_;
  std::string prefix_;
  StoreIdentity identity_;
  Capabilities capabilities_{.user_metadata = true, .max_removes = kConcurrentDeletes};
};

}  // namespace

std::optional<GroupLocation> group_location(Session& session, const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos || text.find('/') < colon) return std::nullopt;
  const std::string name = text.substr(0, colon);
  const Config& config = session.config();
  if (config.remotes.contains(name) || std::ranges::count(scheme_names(), name) > 0)
    return std::nullopt;
  const bool is_group = config.groups.empty()
                            ? session.world().environment("GODWIT_API").has_value()
                            : std::ranges::count(config.groups, name) > 0;
  if (!is_group) return std::nullopt;
  return GroupLocation{name, text.substr(colon + 1)};
}

Result<std::unique_ptr<Store>> open_group(Session& session, const std::string& group,
                                          std::string prefix) {
  GODWIT_TRY(ServiceClient client, ServiceClient::make(session, {}));
  return std::make_unique<GroupStore>(std::move(client), group, std::move(prefix));
}

}  // namespace godwit::cli
