#include "store/s3/s3_snapshot.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/integer.h"
#include "base/percent.h"
#include "base/timestamp.h"
#include "base/xml_reader.h"
#include "store/s3/s3_client.h"

namespace godwit::s3 {
namespace {

/// Well above the number of keys by which a sync's listings run ahead of its copies.
constexpr std::size_t kMaxCachedVersionIds = 100'000;

/// The texts of an element's children, by name.
using Texts = std::map<std::string_view, std::string>;

std::optional<ListedVersion> to_listed_version(std::string_view element, Texts& texts) {
  if (element == "CommonPrefixes") {
    return ListedVersion{.entry = {.key = texts["Prefix"], .is_prefix = true}};
  }
  ListedVersion version{.id = texts["VersionId"], .is_delete_marker = element == "DeleteMarker"};
  const auto time = parse_timestamp(texts["LastModified"]);
  const bool has_size =
      version.is_delete_marker || parse_integer_into(texts["Size"], version.entry.size);
  if (!time || !has_size || version.id.empty()) return std::nullopt;
  version.entry.key = texts["Key"];
  version.entry.etag = unquote(texts["ETag"]);
  version.entry.modified = *time;
  return version;
}

/// Reads the rows of a ListObjectVersions response, and the other children of its root.
bool read_version_rows(std::string_view xml, std::vector<ListedVersion>& rows, Texts& others) {
  using enum XmlReader::Event;
  XmlReader reader(xml);
  Texts row;
  for (auto event = reader.next(); event != finished; event = reader.next()) {
    if (event == broken) return false;
    if (event != end || reader.depth() > 3) continue;
    const std::string_view name = reader.name();
    if (name == "Version" || name == "DeleteMarker" || name == "CommonPrefixes") {
      std::optional<ListedVersion> version = to_listed_version(name, row);
      if (!version) return false;
      rows.push_back(*std::move(version));
      row.clear();
    } else if (auto text = resolve_references(reader.raw_text())) {
      (reader.depth() == 3 ? row : others)[name] = *std::move(text);
    }
  }
  return true;
}

Task<VersionsPage> fetch_versions(const Context& context, Client& client, const ListOptions& range,
                                  const std::string& position) {
  Call call{.operation = "list versions",
            .query = fmt::format("versions=&encoding-type=url&prefix={}{}{}",
                                 encode_query_value(range.prefix), position,
                                 range.depth == Depth::level ? "&delimiter=%2F" : "")};
  GODWIT_CO_TRY(const std::string text, co_await client.send_for_text(context, call));
  std::optional<VersionsPage> page = parse_versions_page(text);
  if (page && (position.empty() || page->continuation != position)) co_return *std::move(page);
  co_return fail(Error(Code::corrupted, "the service's listing of versions is invalid")
                     .with(Retry::later)
                     .at(client.error_location(call)));
}

std::string key_marker(const std::string& key) {
  return key.empty() ? "" : "&key-marker=" + encode_query_value(key);
}

Error unversioned_write(const std::string& key, WallTime time) {
  return Error(Code::unsupported,
               fmt::format("'{}' was written without versioning after {}", key, timestamp(time)))
      .with_hint("as_of needs a bucket in which versioning has stayed enabled");
}

}  // namespace

std::optional<VersionsPage> parse_versions_page(std::string_view xml) {
  VersionsPage page;
  Texts texts;
  if (!read_version_rows(xml, page.versions, texts)) return std::nullopt;
  const auto decode = [is_encoded = texts["EncodingType"] == "url"](std::string& key) {
    return !key.empty() && (!is_encoded || percent_decode(key, Plus::space));
  };
  for (ListedVersion& version : page.versions) {
    if (!decode(version.entry.key)) return std::nullopt;
  }
  // Some services list the delete markers apart. Equal times keep the service's order.
  std::ranges::stable_sort(page.versions, [](const ListedVersion& a, const ListedVersion& b) {
    return std::tie(a.entry.key, b.entry.modified) < std::tie(b.entry.key, a.entry.modified);
  });
  if (texts["IsTruncated"] == "false") return page;
  if (texts["IsTruncated"] != "true" || !decode(texts["NextKeyMarker"])) return std::nullopt;
  page.continuation = key_marker(texts["NextKeyMarker"]);
  if (const std::string& id = texts["NextVersionIdMarker"]; !id.empty()) {
    page.continuation += "&version-id-marker=" + encode_query_value(id);
  }
  return page;
}

Task<void> Snapshot::pin(const Context& context, Call& call) {
  const std::string_view method = call.method;
  if (method != "GET" && method != "HEAD") {
    co_return fail(Error(Code::permission_denied, "a store with the option as_of is read-only"));
  }
  if (call.key == nullptr) co_return Result<void>();
  const std::string key = client_.config().prefix + *call.key;
  if (!version_ids_.contains(key)) {
    const ListOptions only_key{.prefix = key, .end_before = key + '\0'};
    GODWIT_CO_CHECK(co_await list_unchecked(context, only_key));
  }
  const auto id = version_ids_.find(key);
  if (id == version_ids_.end()) {
    co_return fail(Code::not_found, "there was no such object at " + timestamp(time_));
  }
  call.version_id = id->second;
  co_return Result<void>();
}

Task<ListPage> Snapshot::list(const Context& context, const ListOptions& range) {
  for (ListOptions rest = range;;) {
    GODWIT_CO_TRY(ListPage page, co_await list_unchecked(context, rest));
    if (page.truncated) rest.start_after = page.entries.back().key;
    // The service also lists folders that had no objects at the time.
    for (ListEntry& entry : std::exchange(page.entries, {})) {
      if (entry.is_prefix) {
        const ListOptions folder{.prefix = entry.key};
        GODWIT_CO_TRY(const ListPage inside, co_await list_unchecked(context, folder));
        if (inside.entries.empty()) continue;
      }
      page.entries.push_back(std::move(entry));
    }
    if (!page.entries.empty() || !page.truncated) co_return page;
  }
}

/// Like `list`, but includes the folders of any time.
Task<ListPage> Snapshot::list_unchecked(const Context& context, const ListOptions& range) {
  ListPage found{.truncated = true};
  std::string position = key_marker(range.start_after);
  std::string decided;  // a key's versions can span several pages
  while (found.truncated && found.entries.empty()) {
    GODWIT_CO_TRY(VersionsPage page, co_await fetch_versions(context, client_, range, position));
    position = std::move(page.continuation);
    found.truncated = !position.empty();
    if (version_ids_.size() > kMaxCachedVersionIds) version_ids_.clear();
    for (auto& [entry, id, is_delete_marker] : page.versions) {
      if (!range.end_before.empty() && entry.key >= range.end_before) {
        found.truncated = false;
        break;
      }
      if (entry.key == decided || entry.key <= range.start_after) continue;
      if (!entry.is_prefix && entry.modified > time_) {
        // MinIO never versions a folder object, which must not let an attacker block a restore.
        const bool is_unversioned = id == "null" && !entry.key.ends_with('/');
        if (is_unversioned) co_return fail(unversioned_write(entry.key, time_));
        continue;
      }
      decided = entry.key;
      if (is_delete_marker) continue;
      if (!entry.is_prefix) version_ids_[entry.key] = std::move(id);
      found.entries.push_back(std::move(entry));
    }
  }
  co_return found;
}

}  // namespace godwit::s3
