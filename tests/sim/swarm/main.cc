// Runs one plan of the swarm simulation. campaign.py runs many, and shrinks those that fail.
#include <fmt/format.h>

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/integer.h"
#include "sim/swarm/run.h"

namespace {

using godwit::swarm::Detail;
using godwit::swarm::Plan;
using godwit::swarm::Report;

constexpr const char* kUsage =
    "usage: godwit_swarm --seed N [--timing N] [--only NAMES] [--without NAMES] [--verbose]\n"
    "Runs the plan of one seed, and prints each violation with its evidence.\n"
    "  --timing   varies the latencies, but neither the requests nor the faults\n"
    "  --only     leaves out all other features and faults; NAMES are separated by commas\n"
    "  --without  leaves out these features and faults\n"
    "  --verbose  also prints every response and the logs of the nodes\n"
    "Exits with 0 if all checks pass, 1 after a violation, and 2 for a usage error.\n";

std::optional<Plan> parse_arguments(std::span<const std::string_view> words) {
  if (words.size() < 2 || words.size() % 2 != 0 || words[0] != "--seed") return std::nullopt;
  Plan plan;
  for (; !words.empty(); words = words.subspan(2)) {
    const std::string_view option = words[0];
    const auto number = godwit::parse_integer<std::uint64_t>(words[1]);
    const auto ingredients = godwit::swarm::parse_ingredients(words[1]);
    if (option == "--seed" && number) {
      plan = Plan::draw(*number);
    } else if (option == "--timing" && number) {
      plan.timing = *number;
    } else if (option == "--only" && ingredients) {
      std::erase_if(plan.enabled, [&](auto each) { return !ingredients->contains(each); });
    } else if (option == "--without" && ingredients) {
      std::erase_if(plan.enabled, [&](auto each) { return ingredients->contains(each); });
    } else {
      return std::nullopt;
    }
  }
  return plan;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string_view> words(argv + 1, argv + argc);
  const Detail detail = std::erase(words, "--verbose") > 0 ? Detail::everything : Detail::faults;
  const std::optional<Plan> plan = parse_arguments(words);
  if (!plan) {
    fmt::print(stderr, "{}", kUsage);
    return 2;
  }
  fmt::print("group: {}\ningredients: {}\n", plan->shape(), to_text(plan->enabled));
  std::fflush(stdout);  // the run may crash
  const Report report = run(*plan, detail);
  for (const auto& [path, times] : report.coverage_marks) fmt::print("mark: {} {}\n", times, path);
  fmt::print("trace: {:016x}\nevents:{}\n", report.trace, report.story);
  for (const auto& [rule, details] : report.violations)
    fmt::print("violation: {}\n  {}\n", rule, details);
  return report.violations.empty() ? 0 : 1;
}
