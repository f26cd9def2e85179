#pragma once

#include <map>
#include <optional>
#include <string>

#include "gateway/calls/call.h"
#include "objects/registry.h"

namespace godwit::gateway {

/// Sends a whole request to the gateway of the primary's node, where the request's steps need no
/// round trips (group/interface/request_channel.h).
///
/// Forwarding only saves time. The receiver declines a request unless it would treat the request
/// as this node does (see `view_of`). This node then executes the request step by step, as it does
/// while no primary serves. Use only on the event loop thread.
class Forwarder {
 public:
  /// `registry` must outlive this object.
  explicit Forwarder(Registry& registry) : registry_(registry) {}

  /// Forwards `call` if that saves round trips, and sends the response to the client. Returns false
  /// if the caller must execute `call`, which has had no effect.
  /// Errors: those of the request's body; 503 if the response was lost.
  [[nodiscard]] S3Task<bool> forward(const Call& call, const Route& route);

 private:
  struct Pause {
    MonoTime until{};
    Duration length{};
  };

  [[nodiscard]] const objects::Group* group_of(const Request& request) const;
  void pause(const std::string& view, MonoTime now);

  Registry& registry_;
  std::map<std::string, Pause> pauses_;  ///< by the view of a request that was declined
};

/// Returns a digest of the state that decides how a node treats `call`: the config, the rights of
/// the access key, and the settings of the buckets. Errors: see `Buckets::settings`.
[[nodiscard]] S3Task<std::string> view_of(const Call& call);

}  // namespace godwit::gateway
