#include <nlohmann/json.hpp>

#include "godwit/postgres.h"

namespace godwit::postgres {
namespace {

double milliseconds(Duration duration) {
  return std::chrono::duration<double, std::milli>(duration).count();
}

nlohmann::ordered_json to_object(const ServerStatus& server) {
  nlohmann::ordered_json json{{"name", server.name},
                              {"role", to_string(server.role)},
                              {"health", to_string(server.health)},
                              {"why", server.why},
                              {"timeline", server.timeline},
                              {"position", server.position},
                              {"lag_ms", nullptr},
                              {"lag_bytes", nullptr},
                              {"streaming", server.is_streaming},
                              {"upstream", server.upstream}};
  if (server.lag) json["lag_ms"] = milliseconds(*server.lag);
  if (server.lag_bytes) json["lag_bytes"] = *server.lag_bytes;
  return json;
}

}  // namespace

std::string_view to_string(ServerRole role) {
  switch (role) {
    case ServerRole::primary: return "primary";
    case ServerRole::standby: return "standby";
    default: return "unknown";
  }
}

std::string to_json(const ClusterStatus& status) {
  // The cluster ID is a string because JavaScript would round such a large number.
  nlohmann::ordered_json json{{"cluster", std::to_string(status.cluster)},
                              {"primary", status.primary},
                              {"alarms", status.alarms},
                              {"servers", nlohmann::ordered_json::array()}};
  for (const ServerStatus& server : status.servers) json["servers"].push_back(to_object(server));
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

}  // namespace godwit::postgres
