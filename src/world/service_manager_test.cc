#include "world/real/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "support/eventually.h"
#include "support/fake_world.h"
#include "world/context.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

TEST(ServiceManager, receives_notifications_only_if_configured) {
  test::FakeWorld world;
  notify_service_manager(world, "READY=1");  // There is no listener.
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM, 0);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = world.path("notify");
  std::memcpy(address.sun_path, path.data(), path.size());
  ASSERT_EQ(::bind(socket, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  world.variables["NOTIFY_SOCKET"] = path;
  notify_service_manager(world, "READY=1");
  char buffer[64];
  const auto count = ::recv(socket, buffer, sizeof buffer, MSG_DONTWAIT);
  ::close(socket);
  ASSERT_GT(count, 0);
  EXPECT_EQ(std::string(buffer, static_cast<std::size_t>(count)), "READY=1");
}

TEST(ServiceManager, reports_the_watchdog_interval) {
  test::FakeWorld world;
  EXPECT_FALSE(watchdog_interval(world));
  world.variables["WATCHDOG_USEC"] = "30000000";
  EXPECT_EQ(watchdog_interval(world), Duration(30s));
  world.variables["WATCHDOG_USEC"] = "soon";
  EXPECT_FALSE(watchdog_interval(world));
}

asio::awaitable<void> raise_and_wait(World& world, int& hangups) {
  for (const int before : {0, 1}) {
    std::raise(SIGHUP);
    EXPECT_TRUE(co_await test::co_eventually(world, [&] { return hangups > before; }));
  }
}

TEST(RealWorldSignals, each_hangup_is_reported) {
  RealWorld world;
  int hangups = 0;
  world.on_hangup([&hangups] { ++hangups; });
  world.run(raise_and_wait(world, hangups));
  EXPECT_EQ(hangups, 2);
}

}  // namespace
}  // namespace godwit
