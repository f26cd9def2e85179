#pragma once

#include <map>
#include <memory>
#include <string>

#include "http/server.h"
#include "world/signal.h"

namespace godwit::sim {

/// HTTP between simulated nodes. Each way takes a while; requests and answers get lost.
/// Concurrency: engine executor.
class Network {
 public:
  explicit Network(World& world);
  Network(Network&&) = delete;
  ~Network();

  /// `host` answers from now on, and reaches the others.
  void connect(const std::string& host, http::Handler handler);
  /// It reaches nobody, and is reached by nobody; or it is again. What is under way is lost.
  void cut(const std::string& host, bool is_cut);
  /// Its machine refuses connections, as when nobody listens; or it does not.
  void refuse(const std::string& host, bool refuses) { refusing_[host] = refuses; }
  /// Returns when `host` has answered what it was asked. None of its own calls may be under way.
  [[nodiscard]] asio::awaitable<void> disconnect(const std::string& host);
  /// How `host` reaches the others. Lives as long as this.
  [[nodiscard]] http::Transport& of(const std::string& host);
  /// The share of requests, and of answers, that get lost from now on.
  void lose(double share) { lost_ = share; }

 private:
  struct Host;
  class Way;
  [[nodiscard]] asio::awaitable<void> wait(const Context& context);
  [[nodiscard]] Task<void> travel(const Context& context, const std::string& from,
                                  const std::string& to);
  [[nodiscard]] bool is_cut(const std::string& host) const;

  World& world_;
  double lost_ = 0;
  std::map<std::string, std::unique_ptr<Host>> hosts_;
  std::map<std::string, bool> refusing_;
  std::map<std::string, std::unique_ptr<Way>> ways_;
};

}  // namespace godwit::sim
