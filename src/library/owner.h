#pragma once

#include <map>
#include <memory>
#include <string>

#include "node/calls/call_server.h"
#include "node/interface/callers.h"

namespace godwit::library {

/// Returns the path of the socket on which the owner of `data_dir` listens.
[[nodiscard]] std::string owner_socket_in(const std::string& data_dir);

/// Checks that a process with `config` can be a client of an owner with `settings`, and later
/// replace that owner. Errors: precondition_failed, which names the obstacle.
[[nodiscard]] Result<void> check_can_share(const GroupConfig& config,
                                           const std::map<std::string, std::string>& settings);

/// The open group of the process that has locked a data_dir, and the socket for other processes.
/// Thread safety: engine thread only.
class Owner {
 public:
  /// Returns null if the data_dir has another owner. Errors: those of ReplicatedStore::open.
  [[nodiscard]] static Task<std::unique_ptr<Owner>> try_open(node::Engine& engine,
                                                             GroupConfig config);
  /// See ReplicatedStore::close. Serves clients until `context` ends or the copies are finished.
  /// `keys` are those of this process, and must outlive the task.
  [[nodiscard]] Task<CloseReport> close(const Context& context, const node::OwnKeys& keys);

  // These calls fail while the owner has clients, whose takeover would undo the change.
  [[nodiscard]] Task<void> add_target(const StoreConfig& target);
  [[nodiscard]] Task<void> remove_target(const std::string& target);

  [[nodiscard]] node::Session& session() { return session_; }
  [[nodiscard]] node::CallServer& calls() { return calls_; }

 private:
  Owner(node::Engine& engine, GroupConfig config, std::shared_ptr<void> lock);
  void listen();
  [[nodiscard]] asio::awaitable<void> serve(http::Exchange& exchange);
  [[nodiscard]] Task<void> change_stores(Task<void> change, std::string name,
                                         const StoreConfig* added);

  node::Engine& engine_;
  GroupConfig config_;
  std::shared_ptr<void> lock_;
  node::Session session_;
  node::CallServer calls_{engine_, session_};
  std::unique_ptr<http::Server> socket_;  ///< null if the file system has no sockets
};

}  // namespace godwit::library
