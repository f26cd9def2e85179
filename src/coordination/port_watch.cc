#include "coordination/port_watch.h"

#include <utility>

namespace godwit {
namespace {

constexpr Duration kPingInterval = std::chrono::milliseconds(500);
constexpr Duration kPingTimeout = std::chrono::seconds(1);
// Rounds are counted instead of time, so that a pause of this process does not lose its port.
constexpr std::uint64_t kMaxAnsweredRounds = 4;
constexpr std::uint64_t kMaxSilentRounds = 10;

}  // namespace

asio::awaitable<void> PortWatch::run(Context context, std::function<void()> on_change) {
  TaskGroup pings(context.world().executor());
  std::uint64_t received = 0;
  std::uint64_t silent = 0;    // rounds since the last ping arrived
  std::uint64_t answered = 0;  // those of them in which another node has responded
  while (co_await context.sleep(until_next(context.world(), kPingInterval))) {
    // Of two nodes that cannot reach each other, as with different tokens, either may be at fault.
    silent = others_.size() > 1 ? silent + 1 : 0;
    if (std::exchange(has_response_, false)) ++answered;
    if (received != received_() || others_.empty()) silent = answered = 0;
    received = received_();
    const bool was_lost = is_lost_;
    is_lost_ = answered >= kMaxAnsweredRounds || silent >= kMaxSilentRounds;
    if (is_lost_ && !was_lost) {
      log_.write(
          LogLevel::error,
          "no other node of the region can call this node: check its URL, firewall and nodes_token",
          {{"nodes", others_.size()}});
    }
    if (is_lost_ != was_lost) on_change();
    for (const auto& [node, endpoint] : others_)
      pings.spawn(ping_once(context.with_timeout(kPingTimeout), node, endpoint));
  }
  co_await pings.join();
}

asio::awaitable<void> PortWatch::ping_once(Context context, std::string node,
                                           http::Endpoint endpoint) {
  const Result<void> pinged = co_await ping_(context, node, std::move(endpoint));
  if (pinged) {
    has_response_ = true;
  } else {
    log_.write(LogLevel::debug, "cannot call another node of the region",
               {{"node", node}, {"error", pinged.error().to_string()}});
  }
}

}  // namespace godwit
