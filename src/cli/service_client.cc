#include "cli/service_client.h"

#include <fmt/format.h>

#include <utility>

#include "http/calls.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr Bytes kMaxTokenSize = 64 * kKiB;

/// Returns the token that the config, or the daemon's `data_dir`, has for this machine's daemon.
std::string local_token(World& world, const Config& config) {
  if (config.generated_token_file.empty()) return std::string(http::first_token(config.token));
  // Another user cannot read `data_dir`. The daemon's 401 response then says that a token is
  // needed.
  const auto generated = read_file(world.disk(), config.generated_token_file, kMaxTokenSize);
  return std::string(http::first_token(generated.value_or(config.token)));
}

}  // namespace

bool names_daemon(Session& session, const ApiOptions& options) {
  return !options.api.empty() || !session.world().environment("GODWIT_API").value_or("").empty();
}

std::string group_path(const std::string& group, const std::string& rest) {
  return fmt::format("/api/v1/groups/{}{}", url_encode(group), rest);
}

Result<ServiceClient> ServiceClient::make(Session& session, const ServiceOptions& options) {
  if (!session.chosen_node().empty() && session.config().file.empty() &&
      !names_daemon(session, options)) {
    return usage_error(
        fmt::format("cannot find the node '{}' without a config file", session.chosen_node()),
        "pass --config FILE, or --api URL");
  }
  const std::vector<std::string>& served = session.config().served;
  if (served.size() > 1 && !names_daemon(session, options)) {
    return usage_error("this machine has several daemons",
                       fmt::format("choose with --config {}", fmt::join(served, " or ")));
  }
  const LocalDaemon local{.url = session.config().api,
                          .token = local_token(session.world(), session.config()),
                          .nodes = session.config().unchosen_nodes};
  GODWIT_TRY(ApiClient client, ApiClient::make(session, options, local));
  return ServiceClient(std::move(client), options.group);
}

std::string ServiceClient::groups_path() const {
  return group_.empty() ? "/api/v1/groups" : group_path(group_, "");
}

std::string ServiceClient::events_path(EventFilter filter) const {
  std::string query = filter == EventFilter::no_writes ? "?writes=false" : "?writes=true";
  if (!group_.empty()) query += "&group=" + url_encode(group_);
  return "/api/v1/events" + query;
}

Task<ServiceClient::Json> ServiceClient::groups() {
  GODWIT_CO_TRY(Json reply, co_await get(groups_path()));
  if (group_.empty()) co_return std::move(reply["groups"]);
  Json list = Json::array();
  list.push_back(std::move(reply));
  co_return list;
}

Task<std::string> ServiceClient::group() {
  if (!group_.empty()) co_return group_;
  GODWIT_CO_TRY(const Json all, co_await groups());
  if (all.size() == 1) co_return all[0]["name"].get<std::string>();
  std::vector<std::string> names;
  for (const Json& status : all) names.push_back(status["name"].get<std::string>());
  co_return usage_error(fmt::format("specify one of these groups: {}", fmt::join(names, ", ")),
                        "--group NAME");
}

}  // namespace godwit::cli
