#include "postgres/address.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

namespace godwit::postgres {
namespace {

TEST(Address, without_a_host_finds_the_socket_of_the_systems_server) {
  if (is_given({}, "host") || is_given({}, "hostaddr")) GTEST_SKIP() << "PGHOST is set";
  std::string directory = testing::TempDir() + "godwit-sockets.XXXXXX";
  ASSERT_NE(::mkdtemp(directory.data()), nullptr);
  std::ofstream(directory + "/.s.PGSQL.5433") << "";
  const auto host = [&](const std::string& text) {
    return with_local_socket(parse_servers({text})->front(), directory).setting("host");
  };
  EXPECT_EQ(host("port=5433"), directory);
  EXPECT_EQ(host("port=5434"), "");
  EXPECT_EQ(host("port=5433 host=a"), "a");
  EXPECT_EQ(host("port=5433 hostaddr=10.0.0.1"), "");
  EXPECT_EQ(host("port=5433 service=orders"), "");
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace godwit::postgres
