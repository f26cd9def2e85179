#include "store/s3/s3_fit.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.h"
#include "base/percent.h"
#include "base/text.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

/// The user metadata that holds the tags, in the format of the header x-amz-tagging.
constexpr const char* kTagsMetadata = "godwit-tags";

/// The folders below kOwnKeys that hold users' data for the long term.
constexpr std::array<std::string_view, 3> kUserDataFolders = {"versions/", "escaped/",
                                                              "conflicts/"};
/// The prefixes below kOwnKeys whose objects have no use once deleted, even for a restore.
constexpr std::array<std::string_view, 7> kTemporaryPrefixes = {
    "parts/", "system/parts/", "system/uploads/", "staged/", "safety/", "probes/", "candidate"};

bool is_own_key_below(std::string_view key, std::span<const std::string_view> prefixes) {
  const auto matches = [key](std::string_view prefix) {
    return key.substr(kOwnKeys.size()).starts_with(prefix);
  };
  return key.starts_with(kOwnKeys) && std::ranges::any_of(prefixes, matches);
}

bool is_denied(const Error& error) {
  return error.code() == Code::unsupported || error.code() == Code::invalid_argument ||
         error.code() == Code::permission_denied;
}

/// Returns false if the service has denied the request. Passes other errors on.
Result<bool> is_accepted(const Result<http::Response>& response) {
  if (response || is_denied(response.error())) return response.has_value();
  return fail(Error(response.error()).with(Outcome::not_applied));
}

Task<bool> accepts_probe(const Context& context, Client& client, const std::string& key,
                         const PutOptions& options) {
  constexpr std::string_view kText = "probe";
  ViewBody body(as_bytes(kText));
  Call call{.operation = "test tags", .method = "PUT", .key = &key};
  call.body = &body;
  call.body_size = kText.size();
  call.body_hash = payload_hash(kText);
  add_metadata(call.headers, options, client.config());
  call.headers.remove("x-amz-storage-class");
  call.headers.add("content-md5", to_base64(md5(as_bytes(kText))));
  co_return is_accepted(co_await client.send(context, call));
}

/// Sends a request without a body. The caller may hold the open response of a GET.
Task<http::Response> send_beside_get(const Context& context, Client& client, Call call) {
  call.lane = http::Lane::second;
  co_return co_await client.send(context, call);
}

/// Returns false if the service refuses or drops the tags of an object that it otherwise accepts.
Task<bool> test_tags(const Context& context, Client& client) {
  const std::string key = fmt::format("{}probes/tags-{:x}", kOwnKeys, context.world().random());
  const PutOptions tagged{.metadata = {.tags = {{"godwit", "probe"}}}};
  GODWIT_CO_TRY(const bool is_tagged, co_await accepts_probe(context, client, key, tagged));
  Result<bool> keeps_tags = false;
  if (is_tagged) {
    const Call head{.operation = "test tags", .method = "HEAD", .key = &key};
    const auto response = co_await send_beside_get(context, client, head);
    keeps_tags = is_accepted(response);
    if (keeps_tags) keeps_tags = !response || tag_count(response->headers) > 0;
  } else {
    const PutOptions plain;
    GODWIT_CO_TRY(const bool is_written, co_await accepts_probe(context, client, key, plain));
    if (!is_written) co_return true;  // the service has refused the key, not the tag
  }
  const Call remove{.operation = "test tags", .method = "DELETE", .key = &key};
  const bool is_removed = (co_await send_beside_get(context, client, remove)).has_value();
  if (is_removed) co_await purge_if_temporary(context, client, key);
  co_return keeps_tags;
}

Task<void> purge_versions(const Context& context, Client& client, const std::string& key) {
  const std::string name = client.config().prefix + key;
  Call list{.operation = "list versions",
            .query = fmt::format("prefix={}&versions=", encode_query_value(name)),
            .lane = http::Lane::second};
  GODWIT_CO_TRY(const std::string text, co_await client.send_for_text(context, list));
  GODWIT_CO_TRY(const std::vector<std::string> ids, parse_dead_versions(text, name));
  // Stop at the first failure: deleting a delete marker would expose the version that remains.
  for (const std::string& id : ids) {
    const Call remove{.operation = "remove version",
                      .method = "DELETE",
                      .key = &key,
                      .query = "versionId=" + encode_query_value(id)};
    GODWIT_CO_CHECK(co_await send_beside_get(context, client, remove));
  }
  co_return Result<void>();
}

}  // namespace

Task<void> fit_to_service(const Context& context, Client& client, Call& call) {
  http::Headers& headers = call.headers;
  if (call.key->starts_with(kOwnKeys) && !is_own_key_below(*call.key, kUserDataFolders)) {
    headers.remove("x-amz-storage-class");
  }
  if (!headers.find("content-type") && headers.find("x-amz-metadata-directive") != "COPY") {
    headers.add("content-type", "binary/octet-stream");
  }
  std::string tags(headers.find("x-amz-tagging").value_or(""));
  if (tags.empty()) co_return Result<void>();
  std::optional<bool>& keeps_tags = client.traits().keeps_tags;
  if (!keeps_tags) {
    GODWIT_CO_TRY(keeps_tags, co_await test_tags(context, client));
  }
  if (*keeps_tags) co_return Result<void>();
  headers.remove("x-amz-tagging");
  headers.set(std::string(kUserPrefix) + kTagsMetadata, std::move(tags));
  co_return Result<void>();
}

void restore_tags(Metadata& metadata) {
  const auto stored = metadata.user.extract(kTagsMetadata);
  if (stored.empty()) return;
  for (std::string_view rest = stored.mapped(); !rest.empty();) {
    std::string_view tag = take_until(rest, '&');
    std::string name(take_until(tag, '='));
    std::string value(tag);
    if (percent_decode(name) && percent_decode(value)) metadata.tags[name] = std::move(value);
  }
}

asio::awaitable<void> purge_if_temporary(const Context& context, Client& client,
                                         const std::string& key) {
  BucketTraits& traits = client.traits();
  if (!traits.is_versioned || traits.refuses_purges) co_return;
  if (!is_own_key_below(key, kTemporaryPrefixes)) co_return;
  const Result<void> purged = co_await purge_versions(context, client, key);
  // The bucket has a retention, or the credentials may not delete versions.
  if (!purged && is_denied(purged.error())) traits.refuses_purges = true;
}

}  // namespace godwit::s3
