#include "store/s3/s3_fit.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/integer.h"
#include "base/percent.h"
#include "base/text.h"
#include "http/server.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_probe_object.h"
#include "store/s3/s3_xml.h"
#include "store/shard.h"

namespace godwit::s3 {
namespace {

/// The user metadata that holds the tags, in the format of the header x-amz-tagging.
constexpr const char* kTagsMetadata = "godwit-tags";

/// Garage and SeaweedFS accept more, but the HTTP client could not read such an object's headers.
constexpr std::size_t kMaxHeaderBytes = 48 * kKiB;

/// The folders below kOwnKeys that hold users' data for the long term.
constexpr std::array<std::string_view, 2> kUserDataFolders = {"escaped/", "bodies/"};
/// The prefixes below kOwnKeys whose objects have no use once deleted, even for a restore.
constexpr std::array<std::string_view, 2> kTemporaryPrefixes = {"probes/", "candidate"};

bool is_own_key_below(std::string_view key, std::span<const std::string_view> prefixes) {
  const std::string_view name = internal_name(key);
  return std::ranges::any_of(prefixes, [name](auto prefix) { return name.starts_with(prefix); });
}

bool is_alphanumeric_or(std::string_view others, std::string_view text) {
  return std::ranges::all_of(text, [others](char c) {
    return (lower(c) >= 'a' && lower(c) <= 'z') || (c >= '0' && c <= '9') || others.contains(c);
  });
}

/// Services disagree on how to sign white space, and on the encoding of text that is not ASCII.
/// SeaweedFS drops an empty value, and `read_info` decodes a value in the form of RFC 2047.
bool is_portable_value(std::string_view value) {
  const bool is_ascii = std::ranges::all_of(value, [](char c) { return c >= ' ' && c <= '~'; });
  return is_ascii && !value.empty() && trim(value) == value && !value.contains("  ") &&
         !value.starts_with("=?");
}

/// SeaweedFS parses the header, and refuses a directive with a missing or unexpected argument.
bool is_portable_cache_control(std::string_view value) {
  constexpr std::array<std::string_view, 6> kWithSeconds = {
      "max-age", "s-maxage", "max-stale", "min-fresh", "stale-if-error", "stale-while-revalidate"};
  return std::ranges::all_of(split(value, ','), [&](std::string_view directive) {
    std::string_view argument = trim(directive);
    const std::string name = lower(take_until(argument, '='));
    if (std::ranges::count(kWithSeconds, name) == 0)
      return is_alphanumeric_or("-", trim(directive));
    return parse_integer<std::uint32_t>(argument).has_value();
  });
}

bool is_portable_header(std::string_view name, std::string_view value) {
  if (!is_portable_value(value)) return false;
  if (name == "cache-control") return is_portable_cache_control(value);
  if (name == "content-encoding") return !value.contains("aws-chunked");
  // MinIO formats the date anew.
  if (name == "expires") return parse_http_date(value).transform(http::http_date) == value;
  return true;
}

/// MinIO allows the fewest characters, and AWS reserves the prefix.
bool is_portable_tag(std::string_view name, std::string_view value) {
  constexpr std::string_view kPunctuation = " +-=._:/@";
  return is_alphanumeric_or(kPunctuation, name) && is_alphanumeric_or(kPunctuation, value) &&
         !name.empty() && name.size() <= 128 && value.size() <= 256 && trim(name) == name &&
         trim(value) == value && !lower(name).starts_with("aws:");
}

bool is_denied(const Error& error) {
  return error.code() == Code::unsupported || error.code() == Code::invalid_argument ||
         error.code() == Code::permission_denied;
}

/// Returns false if the service refuses or drops the tags of an object that it otherwise accepts.
Task<bool> find_tag_support(ProbeObject& probe) {
  const Result<void> tagged = co_await probe.put("x-amz-tagging", "godwit=probe");
  if (tagged) {
    const Result<http::Response> head = co_await probe.head();
    if (!head && !is_denied(head.error())) co_return std::unexpected(head.error());
    co_return !head || tag_count(head->headers) > 0;
  }
  if (!is_denied(tagged.error())) co_return std::unexpected(tagged.error());
  const Result<void> plain = co_await probe.put();
  if (!plain && !is_denied(plain.error())) co_return std::unexpected(plain.error());
  co_return !plain;  // the service may have refused the key, not the tag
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
    Call remove{.operation = "remove version",
                .method = "DELETE",
                .key = &key,
                .query = "versionId=" + encode_query_value(id),
                .lane = http::Lane::second};
    GODWIT_CO_CHECK(co_await client.send(context, remove));
  }
  co_return Result<void>();
}

}  // namespace

Metadata take_unportable_fields(const Dialect& dialect, Metadata& metadata) {
  constexpr std::size_t kMaxTags = 10;
  Metadata taken;
  for (const auto& [name, field] : kFields) {
    if (!is_portable_header(name, metadata.*field)) std::swap(taken.*field, metadata.*field);
  }
  for (const auto& [name, value] : metadata.user) {
    // MinIO drops some names that look like its own headers.
    const bool has_portable_name =
        !name.empty() && !name.starts_with("x-amz-unencrypted-") &&
        is_alphanumeric_or(dialect.replaces_underscores() ? "-." : "-._", name);
    if (!has_portable_name || !is_portable_value(value)) taken.user.emplace(name, value);
  }
  for (const auto& [name, value] : metadata.tags) {
    if (metadata.tags.size() > kMaxTags || !is_portable_tag(name, value))
      taken.tags.emplace(name, value);
  }
  for (const auto& [name, value] : taken.user) metadata.user.erase(name);
  for (const auto& [name, value] : taken.tags) metadata.tags.erase(name);
  return taken;
}

Task<void> fit_to_service(const Context& context, Client& client, Call& call) {
  http::Headers& headers = call.headers;
  if (call.key->starts_with(kOwnKeys) && !is_own_key_below(*call.key, kUserDataFolders)) {
    headers.remove("x-amz-storage-class");
  }
  if (!headers.find("content-type") && headers.find("x-amz-metadata-directive") != "COPY") {
    headers.add("content-type", "binary/octet-stream");
  }
  std::size_t size = 0;
  for (const auto& [name, value] : headers.fields()) size += name.size() + value.size();
  if (size > kMaxHeaderBytes) {
    co_return fail(Error(Code::invalid_argument, "the metadata exceeds 48 KiB")
                       .at(client.error_location(call)));
  }
  std::string tags(headers.find("x-amz-tagging").value_or(""));
  if (tags.empty()) co_return Result<void>();
  std::optional<bool>& keeps_tags = client.dialect().keeps_tags;
  if (!keeps_tags) {
    ProbeObject probe(context, client);
    Result<bool> found = co_await find_tag_support(probe);
    co_await probe.clean_up();
    if (!found) co_return fail(std::move(found).error().with(Outcome::not_applied));
    keeps_tags = *found;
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
  Dialect& dialect = client.dialect();
  if (!dialect.versions_own_keys || dialect.refuses_purges) co_return;
  if (!is_own_key_below(key, kTemporaryPrefixes)) co_return;
  const Result<void> purged = co_await purge_versions(context, client, key);
  // The bucket has a retention, or the credentials may not delete versions.
  if (!purged && is_denied(purged.error())) dialect.refuses_purges = true;
}

}  // namespace godwit::s3
