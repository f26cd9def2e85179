// Runs the PostgreSQL proxy with a fixed leader until interrupted, for pg_proxy.py (scripts/bench
// pg-proxy). Usage: pg_proxy_bench OWN_PORT LEADER_PORT.
#include <charconv>
#include <cstdio>
#include <string>

#include "patroni/proxy.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::patroni {
namespace {

class FixedLeadership final : public Leadership {
 public:
  FixedLeadership(World& world, std::string port) : never_(world.executor()) {
    leader_ = {.name = "a", .host = "127.0.0.1"};
    std::from_chars(port.data(), port.data() + port.size(), leader_.port);
  }
  [[nodiscard]] const ServerAddress* leader() const override { return &leader_; }
  [[nodiscard]] const std::vector<ServerAddress>& standbys() const override { return none_; }
  [[nodiscard]] asio::awaitable<void> changed(CancelToken cancel) override {
    const CancelRegistration stop = cancel.on_cancel([this] { never_.notify_all(); });
    if (!cancel.cancelled()) co_await never_.wait();
  }

 private:
  ServerAddress leader_;
  std::vector<ServerAddress> none_;
  Signal never_;
};

asio::awaitable<void> live(World& world, Proxy& proxy, CancelToken stop) {
  (void)co_await world.sleep_until(kNoDeadline, stop);
  co_await proxy.close();
}

int run(const std::string& own_port, const std::string& leader_port) {
  RealWorld world;
  FixedLeadership leadership(world, leader_port);
  const auto proxy = Proxy::listen(world, leadership, {.read_write = "127.0.0.1:" + own_port});
  if (!proxy) {
    std::fprintf(stderr, "%s\n", proxy.error().to_string().c_str());
    return 1;
  }
  CancelSource stop;
  world.on_interrupt([&stop] { stop.cancel(); });
  world.run(live(world, **proxy, stop.token()));
  return 0;
}

}  // namespace
}  // namespace godwit::patroni

int main(int count, char** words) {
  if (count != 3) return 2;
  return godwit::patroni::run(words[1], words[2]);
}
