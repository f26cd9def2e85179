#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

namespace godwit::testkit {

/// Properties of the simulated network. 0 means no limit or no delay.
struct RelayOptions {
  std::uint16_t listen_port = 0;  ///< On 127.0.0.1; 0 selects a free port.
  std::uint32_t to_address = 0;   ///< IPv4, host byte order.
  std::uint16_t to_port = 0;
  std::chrono::microseconds rtt{0};      ///< Each direction adds half.
  std::uint64_t bits_per_second = 0;     ///< Per direction, shared by all connections.
  std::uint64_t window_bytes = 4 << 20;  ///< Unacknowledged bytes per connection and direction.
};

/// A TCP relay that emulates the delay, bandwidth and TCP windows of a WAN without netem.
///
/// The link serves connections round-robin, and bytes arrive rtt / 2 after they leave the link. A
/// connection transfers at most `window_bytes` per rtt. A new connection starts to send one rtt
/// after the accept, to model the handshake. Only payload is counted. There is no slow start and no
/// packet loss. Delays are accurate to about 1 ms, and never shorter than configured.
///
/// Each connection buffers at most 2 x `window_bytes`; the relay then stops reading. The
/// constructor throws std::system_error if it cannot listen. If the target refuses a connection,
/// the client is reset one rtt after the connect.
///
/// run() blocks one thread. All other functions are thread-safe.
class Relay {
 public:
  explicit Relay(const RelayOptions& options);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  std::uint16_t port() const;

  /// Relays until stop() is called, then resets the open connections.
  void run();
  void stop();

  /// Resets every open connection at both ends.
  void cut_all();
  /// Suspends all traffic, without closing connections, until heal(). No data is lost.
  void partition();
  void heal();

  /// Returns the delivered payload bytes, summed over both directions.
  std::uint64_t delivered_bytes() const;

 private:
  class Loop;
  std::unique_ptr<Loop> loop_;
};

}  // namespace godwit::testkit
