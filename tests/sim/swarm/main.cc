// Runs one plan of the swarm simulation. campaign.py runs many, and shrinks those that fail.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string_view>
#include <vector>

#include "base/integer.h"
#include "sim/swarm/lost_disks.h"
#include "sim/swarm/owners.h"
#include "sim/swarm/run.h"
#include "sim/swarm/second_writer.h"
#include "sim/swarm/strict.h"

namespace {

using godwit::Result;
using godwit::swarm::Detail;
using godwit::swarm::Plan;
using godwit::swarm::Report;

constexpr const char* kUsage =
    "usage: godwit_swarm --seed N [--with NAMES] [--timing N] [--only NAMES] [--without NAMES]\n"
    "                    [--verbose]\n"
    "  --with     draws a plan that has these features and faults; must follow --seed\n"
    "Runs the plan of one seed, and prints each violation with its evidence.\n"
    "  --timing   varies the latencies, but neither the requests nor the faults\n"
    "  --only     keeps only these of the seed's features and faults, and adds none\n"
    "  --without  leaves out these features and faults; NAMES are separated by commas\n"
    "  --verbose  also prints every response and the logs of the nodes\n"
    "Exits with 0 if all checks pass, 1 after a violation, and 2 for a usage error.\n";

Result<Plan> parse_arguments(std::span<const std::string_view> words) {
  const auto reject = [](std::string message) {
    return godwit::fail(godwit::Code::invalid_argument, std::move(message));
  };
  if (words.empty() || words[0] != "--seed") return reject("the first option must be --seed");
  Plan plan;
  for (; !words.empty(); words = words.subspan(2)) {
    const std::string_view option = words[0];
    if (words.size() == 1) return reject(fmt::format("{} needs a value", option));
    if (option == "--seed" || option == "--timing") {
      const auto number = godwit::parse_integer<std::uint64_t>(words[1]);
      if (!number) return reject(fmt::format("{} needs a number, not '{}'", option, words[1]));
      if (option == "--seed") plan = Plan::draw(*number);
      if (option == "--timing") plan.timing = *number;
    } else if (option == "--with") {
      GODWIT_TRY(const auto required, godwit::swarm::parse_ingredients(words[1]));
      plan = Plan::draw(plan.seed, required);
    } else if (option == "--only" || option == "--without") {
      GODWIT_TRY(const auto named, godwit::swarm::parse_ingredients(words[1]));
      const bool drops_named = option == "--without";
      std::erase_if(plan.enabled, [&](auto each) { return named.contains(each) == drops_named; });
    } else {
      return reject(fmt::format("unknown option '{}'", option));
    }
  }
  return plan;
}

Report run_any(const Plan& plan, Detail detail) {
  using godwit::swarm::Ingredient;
  if (plan.drawn.contains(Ingredient::lost_disks)) return run_with_lost_disks(plan, detail);
  if (plan.drawn.contains(Ingredient::second_writer)) return run_with_second_writer(plan, detail);
  if (plan.drawn.contains(Ingredient::strict))
    return run_strictly(plan, godwit::swarm::Load::draw(plan.seed), detail);
  return plan.drawn.contains(Ingredient::owners) ? run_with_owners(plan, detail)
                                                 : run(plan, detail);
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string_view> words(argv + 1, argv + argc);
  const Detail detail = std::erase(words, "--verbose") > 0 ? Detail::everything : Detail::faults;
  if (std::ranges::count(words, "--help") > 0) {
    fmt::print("{}", kUsage);
    return 0;
  }
  const Result<Plan> plan = parse_arguments(words);
  if (!plan) {
    fmt::print(stderr, "godwit_swarm: {}; see --help\n", plan.error().message());
    return 2;
  }
  fmt::print("group: {}\ningredients: {}\n", plan->shape(), to_text(plan->enabled));
  std::fflush(stdout);  // the run may crash
  const Report report = run_any(*plan, detail);
  for (const auto& [path, times] : report.coverage_marks) fmt::print("mark: {} {}\n", times, path);
  fmt::print("{}trace: {:016x}\nevents:{}\n", report.exemptions.text(), report.trace, report.story);
  for (const auto& [rule, details] : report.violations)
    fmt::print("violation: {}\n  {}\n", rule, details);
  return report.violations.empty() ? 0 : 1;
}
