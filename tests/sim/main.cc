// Runs simulation scenarios from seeds. See tests/sim/README.md.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "sim/mover_run.h"
#include "sim/primaries_run.h"

namespace {

using godwit::Result;
using godwit::sim::Outcome;
using CoverageMarks = std::map<std::string, std::uint64_t>;

constexpr const char* kUsage =
    "usage: godwit_sim [--scenario FILE]... [--coverage-marks FILE]\n"
    "                  (--seed N | --seeds FIRST LAST)\n"
    "Without --scenario: every file in " GODWIT_SCENARIOS
    "\n"
    "--coverage-marks: rare paths, one a line, each of which must have been taken\n";

struct Arguments {
  std::vector<std::string> files;
  std::string marks;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
};

std::optional<std::uint64_t> number(const std::string& text) {
  std::uint64_t value = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || rest != text.data() + text.size()) return std::nullopt;
  return value;
}

std::vector<std::string> all_scenarios() {
  std::vector<std::string> files;
  for (const auto& entry : std::filesystem::directory_iterator(GODWIT_SCENARIOS)) {
    if (entry.path().extension() == ".toml") files.push_back(entry.path().string());
  }
  std::ranges::sort(files);
  return files;
}

std::optional<Arguments> parse(const std::vector<std::string>& words) {
  Arguments arguments;
  bool seeded = false;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t left = words.size() - i - 1;
    const bool range = words[i] == "--seeds";
    if (words[i] == "--scenario" && left >= 1) {
      arguments.files.push_back(words[++i]);
    } else if (words[i] == "--coverage-marks" && left >= 1) {
      arguments.marks = words[++i];
    } else if ((range && left >= 2) || (words[i] == "--seed" && left >= 1)) {
      const auto first = number(words[++i]);
      const auto last = range ? number(words[++i]) : first;
      if (!first || !last || *last < *first) return std::nullopt;
      arguments.first = *first;
      arguments.last = *last;
      seeded = true;
    } else {
      return std::nullopt;
    }
  }
  if (!seeded) return std::nullopt;
  if (arguments.files.empty()) arguments.files = all_scenarios();
  return arguments;
}

/// A scenario of any kind, ready to run.
struct Runnable {
  std::string name;
  std::function<Outcome(std::uint64_t seed)> run;
};

template <class S>
Result<Runnable> runnable(Result<S> scenario) {
  if (!scenario) return std::unexpected(std::move(scenario).error());
  const std::string name = scenario->name;
  return Runnable{.name = name, .run = [scenario = *std::move(scenario)](std::uint64_t seed) {
                    return godwit::sim::simulate(scenario, seed);
                  }};
}

Result<Runnable> load(const std::string& file) {
  std::ifstream stream(file);
  if (!stream) return godwit::fail(godwit::Code::not_found, file + " cannot be read");
  std::ostringstream text;
  text << stream.rdbuf();
  // The TOML table name determines the kind of scenario.
  if (text.str().find("[primaries]") != std::string::npos) {
    return runnable(godwit::sim::parse_primaries_scenario(text.str(), file));
  }
  return runnable(godwit::sim::parse_scenario(text.str(), file));
}

void add(Outcome& total, const Outcome& outcome) {
  total.simulated += outcome.simulated;
  total.copies += outcome.copies;
  total.failures += outcome.failures;
  total.crashes += outcome.crashes;
  total.audits += outcome.audits;
  total.doubts += outcome.doubts;
  total.resumed += outcome.resumed;
  for (const auto& [path, times] : outcome.coverage_marks) total.coverage_marks[path] += times;
}

/// Runs a scenario for each seed and returns the number of failed runs.
std::uint64_t run_scenario(const Runnable& scenario, const std::string& file,
                           const Arguments& arguments, CoverageMarks& marks) {
  Outcome total;
  std::uint64_t bad = 0;
  for (std::uint64_t seed = arguments.first; seed <= arguments.last; ++seed) {
    const Outcome outcome = scenario.run(seed);
    add(total, outcome);
    std::vector<std::string> broken = outcome.violations;
    // In a range of seeds, repeat the first to check that the simulation is deterministic.
    if (seed == arguments.first && seed < arguments.last &&
        scenario.run(seed).trace != outcome.trace) {
      broken.emplace_back("a second run with the same seed diverges");
    }
    for (const std::string& what : broken) std::cout << "  seed " << seed << ": " << what << "\n";
    if (broken.empty()) continue;
    ++bad;
    std::cout << "  replay: godwit_sim --scenario " << file << " --seed " << seed << "\n";
  }
  for (const auto& [path, times] : total.coverage_marks) marks[path] += times;
  const std::uint64_t runs = arguments.last - arguments.first + 1;
  const auto hours = std::chrono::duration_cast<std::chrono::hours>(total.simulated).count();
  std::cout << scenario.name << ": " << runs << " runs, " << hours << " simulated hours, "
            << total.copies << " copies, " << total.failures << " failures met, " << total.crashes
            << " crashes, " << total.audits << " audits, " << total.doubts << " doubts, "
            << total.resumed << " resumed, " << bad << " broken\n";
  // A scenario that copied nothing has tested nothing, so count it as a failure.
  const bool idle = runs > 1 && total.copies == 0;
  return bad + (idle ? 1 : 0);
}

/// Returns how many of the rare code paths (coverage marks) listed in `file` no run reached.
std::uint64_t count_untaken(const CoverageMarks& marks, const std::string& file) {
  std::ifstream stream(file);
  std::uint64_t missing = stream ? 0 : 1;
  if (!stream) std::cout << file << " cannot be read\n";
  for (std::string path; std::getline(stream, path);) {
    if (marks.contains(path)) continue;
    ++missing;
    std::cout << "never taken: " << path << "\n";
  }
  return missing;
}

}  // namespace

int main(int argc, char** argv) {
  const std::optional<Arguments> arguments = parse({argv + 1, argv + argc});
  if (!arguments) {
    std::cerr << kUsage;
    return 2;
  }
  std::uint64_t bad = 0;
  CoverageMarks marks;
  for (const std::string& file : arguments->files) {
    const Result<Runnable> scenario = load(file);
    if (!scenario) {
      std::cerr << scenario.error().to_string() << "\n";
      return 2;
    }
    bad += run_scenario(*scenario, file, *arguments, marks);
  }
  for (const auto& [path, times] : marks) std::cout << path << ": " << times << " times\n";
  if (!arguments->marks.empty()) bad += count_untaken(marks, arguments->marks);
  return bad == 0 ? 0 : 1;
}
