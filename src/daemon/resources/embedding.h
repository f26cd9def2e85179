#pragma once

#include <functional>
#include <memory>

#include "node/hosting.h"

namespace godwit::daemon {

class ApiService;

/// What a Service gets from the front if it is one shard (front/README.md). The default is a whole
/// daemon with its own ports.
struct Embedding {
  ApiService* front = nullptr;  ///< has the access log, and the API that clients reach
  node::Hosting hosting = {};
  http::ServerFactory api = http::listen;
  http::ServerFactory s3 = http::listen;
  http::ServerFactory shards = {};  ///< for the calls of the other shards
  /// Returns the transport of `gateway::OtherShards` for an event loop.
  std::function<std::unique_ptr<http::Transport>(World&)> reach_shards = {};
};

}  // namespace godwit::daemon
