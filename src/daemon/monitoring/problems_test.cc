#include "daemon/monitoring/problems.h"

#include <gtest/gtest.h>

#include <fstream>
#include <set>

#include "daemon/monitoring/problem_tracker.h"

namespace godwit::daemon {
namespace {

TEST(Problems, the_reference_lists_exactly_the_kinds_and_severities_of_the_table) {
  std::set<std::string> expected;
  for_each_name<Problem>([&expected](std::string_view name, Problem kind) {
    const Attention problem = describe(kind, {}, "");
    EXPECT_FALSE(problem.consequence.empty() || problem.remedy.empty()) << name;
    expected.insert(fmt::format("| `{}` ({})", name, to_string(problem.severity)));
  });
  std::set<std::string> listed;
  std::ifstream page(GODWIT_SOURCE_DIR "/docs/reference/problems.md");
  bool is_in_index = false;
  for (std::string line; std::getline(page, line);) {
    is_in_index = line.starts_with(is_in_index ? "|" : "| Kind");
    if (is_in_index && line.starts_with("| `")) listed.insert(line.substr(0, line.find(" |")));
  }
  EXPECT_EQ(listed, expected);
}

TEST(Problems, a_remedy_quotes_its_subject_verbatim) {
  EXPECT_EQ(describe(Problem::certificate_expired, {.resource = "/{a}.pem"}, "").todo(),
            "renew /{a}.pem, then run: godwit config reload");
}

/// Takes a sample every five seconds, in which 'x' stands for a problem. Returns a character for
/// each sample: 'B' if the problem began, and 'E' if it ended.
std::string tracked_events(const std::string& samples) {
  ProblemTracker tracker;
  MonoTime now{};
  std::string result;
  for (const char sample : samples) {
    std::vector<Attention> problems;
    if (sample == 'x') problems.push_back(describe(Problem::lag, {"g", "b"}, "lags " + result));
    const std::vector<Event> events = tracker.update(problems, now += std::chrono::seconds(5));
    if (events.empty()) result += '.';
    for (const Event& event : events) result += event.type == EventType::problem_began ? 'B' : 'E';
  }
  return result;
}

TEST(ProblemTracker, ignores_brief_changes_and_changes_of_the_message) {
  EXPECT_EQ(tracked_events("x.x.xxxx.xx..."), ".....B......E.");
}

TEST(ProblemTracker, a_flapping_problem_ends_only_after_a_quiet_time) {
  const std::string quiet(120, '.');
  EXPECT_EQ(tracked_events("xx..xx..xx..xx" + quiet + "."), ".B.E.B........" + quiet + "E");
  EXPECT_EQ(tracked_events("xx.." + quiet + "xx.."), ".B.E" + quiet + ".B.E");
}

}  // namespace
}  // namespace godwit::daemon
