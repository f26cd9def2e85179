#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "http/server.h"
#include "sim/link.h"
#include "world/signal.h"

namespace godwit::sim {

/// A simulated HTTP network between nodes, with latency and lost messages.
///
/// By default, a body of any size arrives as a whole after the latency. With `set_link_rate`, every
/// message crosses the link between its hosts (link.h), and bodies stream (connection.h).
/// Concurrency: engine executor.
class Network {
 public:
  explicit Network(World& world);
  Network(Network&&) = delete;
  ~Network();

  /// Attaches `host` to the network, with `handler` serving its requests.
  void connect(const std::string& host, http::Handler handler);
  /// Makes `handler` serve one port of a connected host.
  void listen(const std::string& host, int port, http::Handler handler);
  /// Partitions `host` from all other hosts, or heals the partition. Messages in flight are lost.
  void cut(const std::string& host, bool is_cut);
  /// Sets whether a firewall drops the calls from `from` to `to`. Calls from `to` still work.
  void block(const std::string& from, const std::string& to, bool is_blocked) {
    blocked_[{from, to}] = is_blocked;
  }
  /// Sets whether `host` refuses connections, as if no process were listening.
  void refuse(const std::string& host, bool refuses) { refusing_[host] = refuses; }
  /// Detaches `host` after its pending requests finish. The host must have no outgoing calls.
  [[nodiscard]] asio::awaitable<void> disconnect(const std::string& host);
  /// Returns the transport for requests from `host`. Valid for the lifetime of the network.
  [[nodiscard]] http::Transport& of(const std::string& host);
  /// Sets the fraction of requests, and of responses, that are lost.
  void lose(double share) { lost_ = share; }
  /// Sets the round-trip time between any two hosts. Without this call, each message takes a random
  /// time of up to 40 ms.
  void set_round_trip(Duration round_trip) { round_trip_ = round_trip; }
  /// Gives each direction between two sites its own link. Call this before the first request.
  void set_link_rate(Bytes bytes_per_second) { link_rate_ = bytes_per_second; }
  /// Returns the link between two sites, which need not be hosts. REQUIRES: the links have a rate.
  [[nodiscard]] Link& link(const std::string& from, const std::string& to);
  /// Returns the bytes that each link has carried, by its sender and its receiver.
  [[nodiscard]] std::map<std::pair<std::string, std::string>, Bytes> carried() const;
  /// Keeps the requests to `host` in its sockets for `duration`, as a frozen process does. The host
  /// then serves the requests in random order, even if their senders have stopped waiting.
  void stall(const std::string& host, Duration duration);
  /// Makes the next request to `host` for `call` fail at its sender, and arrive after `delay`.
  /// REQUIRES: the links have no rate.
  void delay_next(const std::string& host, const std::string& call, Duration delay) {
    delayed_[{host, call}] = delay;
  }
  /// Returns true while a `delay_next` has not met its request.
  [[nodiscard]] bool will_delay() const { return !delayed_.empty(); }
  /// Returns the size of all request and response bodies so far that have crossed no link.
  [[nodiscard]] Bytes traffic() const { return traffic_; }

 private:
  struct Host;
  class Way;
  [[nodiscard]] asio::awaitable<void> wait(const Context& context);
  [[nodiscard]] Task<void> travel(const Context& context, const std::string& from,
                                  const std::string& to);
  [[nodiscard]] bool is_cut(const std::string& host) const;

  World& world_;
  double lost_ = 0;
  Bytes traffic_ = 0;
  Duration round_trip_{};
  Bytes link_rate_ = 0;
  std::map<std::pair<std::string, std::string>, Link> links_;
  std::map<std::string, std::unique_ptr<Host>> hosts_;
  std::map<std::string, bool> refusing_;
  std::map<std::pair<std::string, std::string>, bool> blocked_;
  std::map<std::pair<std::string, std::string>, Duration> delayed_;  ///< by host and call
  std::map<std::string, std::unique_ptr<Way>> ways_;
};

}  // namespace godwit::sim
