#include "sim/swarm/operation.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/checksum.h"

namespace godwit::swarm {
namespace {

constexpr auto kVerbNames = std::to_array<std::string_view>({"put",
                                                             "copy",
                                                             "restore",
                                                             "remove",
                                                             "remove_version",
                                                             "set_tags",
                                                             "set_retention",
                                                             "set_hold",
                                                             "create_bucket",
                                                             "delete_bucket",
                                                             "set_versioning",
                                                             "set_policy",
                                                             "set_lifecycle",
                                                             "create_key",
                                                             "revoke_key",
                                                             "set_right",
                                                             "get",
                                                             "get_version",
                                                             "get_tags",
                                                             "list_versions",
                                                             "get_versioning",
                                                             "get_lock",
                                                             "head_bucket",
                                                             "get_policy",
                                                             "get_hidden",
                                                             "use_key"});
static_assert(kVerbNames.size() == std::to_underlying(kLastRead) + 1);

std::string lock_text(Lock lock) {
  return std::string(lock.is_retained ? " retained" : "") + (lock.is_held ? " held" : "");
}

std::string request_text(const Request& request) {
  std::string text(name_of(request.verb));
  for (const std::string& word : {request.key, short_id(request.version), request.value}) {
    if (!word.empty()) text += " " + word;
  }
  if (!request.location.empty()) text += " in " + request.location;
  if (request.expected) text += " if " + (request.expected->empty() ? "absent" : *request.expected);
  return text + lock_text(request.lock);
}

std::string response_text(const Response& response) {
  if (response.status == Status::silent) return "NO RESPONSE";
  if (response.status == Status::failed) return "FAILED " + response.error;
  if (response.status == Status::declined) return "no effect: " + response.error;
  std::string text = response.status == Status::ok ? "ok" : response.error;
  if (!response.value.empty()) text += " " + response.value;
  for (const ShownVersion& version : response.versions) {
    text += fmt::format(" [{} {}{}{}]", short_id(version.id),
                        version.content.empty() ? "marker" : version.content,
                        lock_text(version.lock), version.is_latest ? " latest" : "");
  }
  return text;
}

}  // namespace

std::string_view name_of(Verb verb) { return kVerbNames[std::to_underlying(verb)]; }

std::string short_id(const std::string& id) {
  return id.empty() || id == kNullId ? id : "#" + to_hex(md5(as_bytes(id))).substr(0, 4);
}

std::string seconds_of(Duration time) {
  return fmt::format("{:.3f}", std::chrono::duration<double>(time).count());
}

std::string Operation::to_string() const {
  return fmt::format("{:>7} to {:>7}  {:<7} {} -> {}", seconds_of(start), seconds_of(end), origin,
                     request_text(request), response_text(response));
}

}  // namespace godwit::swarm
