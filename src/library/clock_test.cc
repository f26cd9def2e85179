// Tests with wrong clocks. Child processes run under libfaketime, if it is installed.
#include <spawn.h>
#include <sys/wait.h>

#include <array>
#include <cstdlib>

#include "support/store_fixture.h"

namespace godwit {
namespace {

constexpr const char* kLibrary = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";
/// Environment variables that pass the test directory and the body to the child process.
constexpr const char* kLab = "GODWIT_TEST_LAB";
constexpr const char* kBody = "GODWIT_TEST_BODY";

/// Returns true if libfaketime can be preloaded. A preloaded library conflicts with sanitizers.
bool can_fake() { return !test::kSanitized && fs::exists(kLibrary); }

class WrongClock : public StoreTest {
 protected:
  void use(const fs::path& lab) {
    fs::remove_all(root_);
    root_ = lab;
    config_.data_dir = path("data");
    config_.primary.url = "file://" + path("p");
    config_.targets[0].url = "rocksdb://" + path("a");
    config_.targets[1].url = "file://" + path("b");
  }
  /// Runs a child process with the clock `offset`, which opens the store, writes `body` and exits.
  [[nodiscard]] bool write_elsewhere(const std::string& offset, const std::string& body) const {
    ::setenv(kLab, root_.c_str(), 1);
    ::setenv(kBody, body.c_str(), 1);
    ::setenv("LD_PRELOAD", kLibrary, 1);
    ::setenv("FAKETIME", offset.c_str(), 1);
    ::setenv("NO_FAKE_STAT", "1", 1);  // do not shift file timestamps
    ::setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1", 1);
    std::string program = "/proc/self/exe";
    std::string filter = "--gtest_filter=WrongClock.DISABLED_another_process";
    std::string all = "--gtest_also_run_disabled_tests";
    std::array<char*, 4> arguments{program.data(), filter.data(), all.data(), nullptr};
    pid_t child = 0;
    const bool begun =
        ::posix_spawn(&child, program.c_str(), nullptr, nullptr, arguments.data(), environ) == 0;
    for (const char* name : {kLab, kBody, "LD_PRELOAD", "FAKETIME"}) ::unsetenv(name);
    int status = -1;
    return begun && ::waitpid(child, &status, 0) == child && status == 0;
  }
  Version version_now() { return store_->head("k")->version; }
};

/// Not a test: the entry point of the child process that `write_elsewhere` starts.
TEST_F(WrongClock, DISABLED_another_process) {
  const char* lab = std::getenv(kLab);
  const char* body = std::getenv(kBody);
  ASSERT_TRUE(lab != nullptr && body != nullptr);
  use(lab);
  open();
  const auto written = store_->put("k", body);
  EXPECT_TRUE(written) << written.error().to_string();
  EXPECT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  const auto left = store_->close(kHangLimit);
  EXPECT_TRUE(left && left->drained);
  store_.reset();
  root_ = "/nowhere";  // keep the test directory
}

TEST_F(WrongClock, an_hour_of_clock_skew_loses_no_write_and_keeps_versions_ordered) {
  if (!can_fake()) GTEST_SKIP() << "needs libfaketime";
  open();
  ASSERT_TRUE(store_->put("k", "now"));
  const Version first = version_now();
  ASSERT_TRUE(store_->close(kHangLimit));
  store_.reset();

  ASSERT_TRUE(write_elsewhere("+3600", "ahead"));
  open();
  EXPECT_EQ(get("k"), "ahead");
  const Version ahead = version_now();
  EXPECT_LT(first, ahead);
  EXPECT_GT(ahead.time.value - first.time.value, std::uint64_t{3'500'000} << 16U)
      << "the child's clock was an hour ahead";
  ASSERT_TRUE(store_->put("k", "now again"));
  EXPECT_LT(ahead, version_now()) << "versions keep increasing after the clock is corrected";
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  EXPECT_EQ(body_in_b("k"), "now again");
  EXPECT_EQ(status("b").lag, 0s);
  const Version now = version_now();
  ASSERT_TRUE(store_->close(kHangLimit));
  store_.reset();

  ASSERT_TRUE(write_elsewhere("-3600", "back"));
  open();
  EXPECT_EQ(get("k"), "back");
  EXPECT_LT(now, version_now());
  EXPECT_EQ(body_in_b("k"), "back");
}

}  // namespace
}  // namespace godwit
