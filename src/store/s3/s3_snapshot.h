#pragma once

#include <optional>
#include <string>
#include <unordered_map>

#include "store/s3/s3_xml.h"

namespace godwit::s3 {

class Client;
struct Call;

/// A versioned bucket as it was at a past time (the URL option `as_of`). Each key has its newest
/// version from that time or earlier, unless that version is a delete marker. The times are those
/// of the service. Use only on the event loop thread.
///
/// Errors of all calls: corrupted for an invalid listing; unsupported if the bucket has been
/// written without versioning since that time; the service's errors.
class Snapshot {
 public:
  Snapshot(Client& client, WallTime time) : client_(client), time_(time) {}

  /// Adds the version's ID to a read of an object. Costs a listing, unless a recent listing has
  /// included the key. Errors: also not_found; permission_denied for a write.
  [[nodiscard]] Task<void> pin(const Context& context, Call& call);

  /// Returns the first entries after `range.start_after`, as ListObjects would have. A page is
  /// empty only at the end. The keys of `range` and of the result include the store's prefix.
  [[nodiscard]] Task<ListPage> list(const Context& context, const ListOptions& range);

 private:
  [[nodiscard]] Task<ListPage> list_unchecked(const Context& context, const ListOptions& range);

  Client& client_;
  WallTime time_;
  std::unordered_map<std::string, std::string> version_ids_;  // of recently listed keys
};

/// A version, a delete marker or a common prefix.
struct ListedVersion {
  ListEntry entry;
  std::string id;
  bool is_delete_marker = false;
};

struct VersionsPage {
  std::vector<ListedVersion> versions;  ///< by key, then newest first
  std::string continuation;             ///< the query parameters of the next page, if any
};

/// Parses a ListObjectVersions response. Returns nullopt if the response is invalid or incomplete.
[[nodiscard]] std::optional<VersionsPage> parse_versions_page(std::string_view xml);

}  // namespace godwit::s3
