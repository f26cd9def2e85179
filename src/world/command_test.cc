#include "world/command.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "support/eventually.h"
#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

Result<std::string> run_in_shell(const std::string& command, Duration timeout = test::kHangLimit) {
  RealWorld world;
  const Context context = Context(world).with_timeout(timeout);
  return test::run_task(world, run_command(context, command, {"a", "10.0.0.1"}));
}

TEST(Command, receives_its_arguments_and_returns_its_output) {
  EXPECT_EQ(run_in_shell("printf '%s is at %s'"), "a is at 10.0.0.1");
}

TEST(Command, keeps_its_output_and_its_errors_apart) {
  EXPECT_EQ(run_in_shell("echo warning >&2; printf result; :"), "result");
  EXPECT_EQ(run_in_shell("echo secret; exit 1; :").error().message(), "failed with exit code 1");
}

TEST(Command, inherits_none_of_our_files) {
  const int ours = ::fcntl(STDERR_FILENO, F_DUPFD, 500);
  ASSERT_GE(ours, 0);
  EXPECT_EQ(run_in_shell("test -e /proc/self/fd/" + std::to_string(ours) + " || printf closed; :"),
            "closed");
  ::close(ours);
}

TEST(Command, reports_the_exit_code_and_output_on_failure) {
  const Error error = run_in_shell("echo no such machine >&2; exit 3; :").error();
  EXPECT_THAT(error.message(), HasSubstr("exit code 3: no such machine"));
}

TEST(Command, is_killed_with_its_children_on_timeout) {
  const Error error = run_in_shell("echo begun; sleep 600 & sleep 600; :", 500ms).error();
  EXPECT_EQ(error.code(), Code::timed_out);
}

TEST(Command, endless_output_is_discarded) {
  const auto printed = run_in_shell("head -c 1000000 /dev/zero; :");
  ASSERT_TRUE(printed);
  EXPECT_EQ(printed->size(), 65536U);
}

}  // namespace
}  // namespace godwit
