#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "http/server.h"
#include "node/calls/row.h"
#include "node/session/session.h"

namespace godwit::objects {
struct Object;
}

namespace godwit::node {

/// Applies the rules of the S3 bucket that contains an object. Runs on the engine thread.
using BucketRules = std::function<Task<void>(objects::Object&, CallKind)>;

/// Runs a call at the nodes of its scope, and returns the encoded value. The task runs on the
/// thread that has received the call. The permit is null unless the call is a write.
using RunAtNodes =
    std::function<Task<std::string>(EncodedCall, std::shared_ptr<WritePermit>, std::stop_token)>;

/// Receives each call that has run, with its encoded arguments and result, on that same thread.
using ObserveCall =
    std::function<void(const CallInfo&, const std::string& arguments, const Result<std::string>&)>;

/// Executes the calls (table.h) of libraries in other processes. The owner of a data_dir receives
/// these calls on a Unix socket, and a daemon on its HTTP API.
///
/// Each write carries a deadline on this server's clock, which becomes its WritePermit. The client
/// extends the deadline while it waits, and reports a lost response only after the deadline:
///
///   t=0  The client sends k=old with the deadline t=5. The server's machine freezes.
///   t=5  The client has given up, and writes k=new through another server.
///   t=9  The first server resumes, and rejects k=old.
///
/// Thread safety: engine thread only, except for the constructor and `serve`.
class CallServer {
 public:
  /// Both arguments must outlive the server.
  CallServer(Engine& engine, Session& session);

  /// Executes the call `name`, and responds. Runs on the thread of `home`, which owns `exchange`.
  /// Only a daemon passes the functions. Errors: those of sending the response.
  [[nodiscard]] Task<void> serve(World& home, http::Exchange& exchange, std::string name,
                                 BucketRules rules = {}, RunAtNodes at_nodes = {},
                                 ObserveCall observe = {});

  /// Moves the deadline of the write `call`. Returns the time that the write needs for its start.
  [[nodiscard]] Duration extend(std::uint64_t call, MonoTime deadline);
  /// Returns a predicate that holds until the calls that run now have ended, except for upkeep.
  [[nodiscard]] std::function<bool()> watch_running_calls() const;
  [[nodiscard]] std::size_t running() const { return running_.size(); }
  [[nodiscard]] bool has_had_clients() const { return started_ > 0; }
  /// Returns the random number that identifies this server and its clock.
  [[nodiscard]] std::uint64_t id() const { return id_; }

  /// Digests of the settings that a client's config must share, by name. Empty in a daemon.
  std::map<std::string, std::string> settings;

 private:
  class Permit;
  class Request;

  Engine& engine_;
  Session& session_;
  std::uint64_t id_ = 0;
  std::uint64_t started_ = 0;
  std::map<std::uint64_t, CallKind> running_;                 ///< in the order of their start
  std::map<std::uint64_t, std::shared_ptr<Permit>> permits_;  ///< by CallHeader::id
};

}  // namespace godwit::node
