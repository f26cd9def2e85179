#include "store/s3/s3_settings.h"

#include <algorithm>
#include <utility>

#include "store/escaping/escaping_store.h"
#include "store/s3/s3_errors.h"
#include "store/s3/s3_headers.h"

namespace godwit::s3 {
namespace {

constexpr Duration kSettingTimeout = std::chrono::minutes(1);
/// The owner of all buckets in every MinIO. Unlike the header Server, this ID passes any proxy.
constexpr std::string_view kMinioOwner =
    "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4";

Task<std::string> get_text(const Context& context, Client& client, Call& call) {
  const Context limited = context.with_timeout(kSettingTimeout);
  co_return co_await client.send_for_text(limited, call);
}

bool means_no_setting(const Error& error) {
  if (error.reason() == Reason::no_such_bucket) return false;
  // MinIO reports an object without a lock with the status 400.
  return error.code() == Code::not_found || error.code() == Code::unsupported ||
         error.service_code() == "NoSuchObjectLockConfiguration";
}

}  // namespace

SettingsReader::SettingsReader(World& world, http::Transport& transport, StoreSpec spec)
    : world_(world), transport_(transport), spec_(std::move(spec)) {
  spec_.options.erase(escaping::kEscapeKeys);
}

Result<Client*> SettingsReader::client_for(const std::string& bucket) {
  if (const auto known = clients_.find(bucket); known != clients_.end()) return &known->second;
  StoreSpec spec = spec_;
  if (!bucket.empty()) spec.name = bucket;
  GODWIT_TRY(Config config, read_config(world_, spec));
  if (bucket.empty()) {
    config.bucket.clear();
    config.addressing = Addressing::path;
  }
  return &clients_.try_emplace(bucket, world_, transport_, std::move(config), spec).first->second;
}

Task<std::vector<std::string>> SettingsReader::buckets(const Context& context) {
  GODWIT_CO_TRY(Client* const client, client_for(""));
  Call call{.operation = "list buckets"};
  GODWIT_CO_TRY(const std::string xml, co_await get_text(context, *client, call));
  GODWIT_CO_TRY(const auto listed, parse_bucket_list(xml));
  std::vector<std::string> names;
  for (const auto& [name, created] : listed) {
    if (name != client->config().system_bucket) names.push_back(name);
  }
  co_return names;
}

Task<ServiceDefaults> SettingsReader::defaults(const Context& context) {
  if (defaults_) co_return *defaults_;
  GODWIT_CO_TRY(Client* const client, client_for(""));
  const Context limited = context.with_timeout(kSettingTimeout);
  Call call{.operation = "list buckets"};
  call.headers.add("origin", "http://godwit.invalid");
  GODWIT_CO_TRY(const http::Response response, co_await client->send(limited, call));
  GODWIT_CO_TRY(const std::string xml, co_await read_all(*response.body, s3::kMaxResponseSize));
  const bool is_minio = find_text(xml, "ID") == kMinioOwner;
  defaults_ = ServiceDefaults{
      .is_minio = is_minio,
      .ignores_acls = is_minio || client->dialect().software == Software::seaweedfs,
      .allows_any_origin = response.headers.find("Access-Control-Allow-Origin").has_value()};
  co_return *defaults_;
}

Task<std::optional<std::string>> SettingsReader::read(const Context& context, std::string bucket,
                                                      std::string subresource, std::string key,
                                                      std::string version_id) {
  GODWIT_CO_TRY(Client* const client, client_for(bucket));
  Call call{.operation = subresource.c_str(),
            .query = subresource + "=",
            .version_id = std::move(version_id)};
  if (!key.empty()) {
    call.key = &key;
    if (!client->check_key(call)) co_return std::nullopt;  // the service cannot hold this key
  }
  Result<std::string> text = co_await get_text(context, *client, call);
  if (!text && means_no_setting(text.error())) co_return std::nullopt;
  GODWIT_CO_CHECK(text);
  // Some services ignore an unknown subresource, and list the bucket.
  if (text->empty() || root_name(*text) == "ListBucketResult") co_return std::nullopt;
  co_return *std::move(text);
}

Task<VersionsPage> SettingsReader::list_versions(const Context& context, std::string bucket,
                                                 std::string position) {
  GODWIT_CO_TRY(Client* const client, client_for(bucket));
  Call call{.operation = "list versions", .query = "versions=&encoding-type=url" + position};
  GODWIT_CO_TRY(const std::string xml, co_await get_text(context, *client, call));
  std::optional<VersionsPage> page = parse_versions_page(xml);
  const auto has_dots = [](const ListedVersion& each) { return !check_segments(each.entry.key); };
  if (page && std::ranges::any_of(page->versions, has_dots))
    client->dialect().keeps_dot_segments = true;
  if (page && (position.empty() || page->continuation != position)) co_return *std::move(page);
  co_return fail(Code::corrupted, "the service's listing of versions is invalid");
}

Task<ObjectInfo> SettingsReader::head(const Context& context, std::string bucket,
                                      const ListedVersion& version) {
  GODWIT_CO_TRY(Client* const client, client_for(bucket));
  const std::string& key = version.entry.key;
  Call call{.operation = "head", .method = "HEAD", .key = &key, .version_id = version.id};
  GODWIT_CO_CHECK(client->check_key(call));
  GODWIT_CO_TRY(const http::Response response, co_await client->send(context, call));
  co_return read_info(key, response.headers);
}

Task<GetResult> SettingsReader::get(const Context& context, std::string bucket,
                                    const ListedVersion& version) {
  GODWIT_CO_TRY(Client* const client, client_for(bucket));
  const std::string& key = version.entry.key;
  Call call{.operation = "get", .key = &key, .version_id = version.id};
  GODWIT_CO_CHECK(client->check_key(call));
  GODWIT_CO_TRY(http::Response response, co_await client->send(context, call));
  GODWIT_CO_TRY(ObjectInfo info, read_info(key, response.headers));
  if (tag_count(response.headers) > 0) {
    Call tagging{.operation = "get tags",
                 .key = &key,
                 .query = "tagging=",
                 .version_id = version.id,
                 .lane = http::Lane::second};
    GODWIT_CO_TRY(const std::string xml, co_await get_text(context, *client, tagging));
    GODWIT_CO_TRY(info.metadata.tags, parse_tags(xml));
  }
  co_return GetResult{std::move(info), std::move(response.body)};
}

}  // namespace godwit::s3
