#pragma once

#include <string>

#include "cli/common/api_client.h"
#include "cli/session.h"

namespace godwit::cli {

/// The daemon's address and the credentials for calling it.
struct ServiceOptions : ApiOptions {
  std::string group;  ///< empty: the daemon's only group
};

/// Selects the events that `ServiceClient::events_path` streams.
enum class EventFilter : std::uint8_t {
  all,
  no_writes  ///< omits the per-write `write_replicated` events
};

/// An `ApiClient` that knows the daemon's groups.
class ServiceClient : public ApiClient {
 public:
  /// Errors: invalid_argument for a bad URL or token file, or if the daemon is ambiguous.
  [[nodiscard]] static Result<ServiceClient> make(Session& session, const ServiceOptions& options);

  /// Returns the status of the selected group, or of all groups if none is selected.
  [[nodiscard]] Task<Json> groups();
  /// Returns the name of the selected group, or of the daemon's only group.
  [[nodiscard]] Task<std::string> group();
  /// Returns the path that `groups` requests.
  [[nodiscard]] std::string groups_path() const;
  /// Returns the path of the event stream of the selected group, or of all groups.
  [[nodiscard]] std::string events_path(EventFilter filter) const;

 private:
  ServiceClient(ApiClient client, std::string group)
      : ApiClient(std::move(client)), group_(std::move(group)) {}

  std::string group_;
};

/// Returns true if the user has given the daemon's URL, with --api or $GODWIT_API.
[[nodiscard]] bool names_daemon(Session& session, const ApiOptions& options);

/// Returns a group's API path with `rest` appended: "/api/v1/groups/NAME/review".
[[nodiscard]] std::string group_path(const std::string& group, const std::string& rest);

}  // namespace godwit::cli
