#include "cli/common/status_view.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <ranges>

#include "base/severity.h"
#include "cli/common/json_fields.h"
#include "cli/common/layout.h"

namespace godwit::cli {
namespace {

constexpr std::string_view kProblemIndent = "           ";
constexpr std::string_view kRemedyLabel = "           do: ";

struct ListedProblem {
  std::vector<std::string> subjects;
  std::string message;
  std::string remedy;
  Severity severity = Severity::problem;
};

Severity severity_of_problem(const ServiceJson& problem) {
  for (const Severity each : {Severity::advice, Severity::warning}) {
    if (text_of(problem, "severity") == to_string(each)) return each;
  }
  return Severity::problem;
}

/// Formats the steps of a problem's remedy, with each command on its own line.
std::string step_lines(const ServiceJson& problem) {
  const std::size_t indent = kRemedyLabel.size();
  std::string lines;
  const auto indented = [&](const std::string& line) {
    return fmt::format("{:{}}{}", lines.empty() ? kRemedyLabel : "", indent, line);
  };
  for (const ServiceJson& step : list_of(problem, "steps")) {
    const std::string text = text_of(step, "text");
    const std::string command = text_of(step, "command");
    if (!text.empty()) lines += wrap_line(indented(command.empty() ? text : text + ":"), indent);
    if (!command.empty()) lines += wrap_command(indented(command), indent + 2);
  }
  return lines;
}

/// Returns each problem once, even if several subjects report it, as with a node's certificate.
/// The most severe problems come first.
std::vector<ListedProblem> distinct_problems(const ServiceJson& subjects) {
  std::vector<ListedProblem> problems;
  for (const ServiceJson& subject : subjects) {
    for (const ServiceJson& each : list_of(subject, "attention")) {
      const std::string target = text_of(each, "target");
      const std::string message = (target.empty() ? "" : target + " ") + text_of(each, "message");
      const std::string remedy = each.value("symptom", false) ? "" : step_lines(each);
      auto found = std::ranges::find_if(problems, [&](const ListedProblem& problem) {
        return problem.message == message && problem.remedy == remedy;
      });
      if (found == problems.end())
        found = problems.insert(found, {{}, message, remedy, severity_of_problem(each)});
      found->subjects.push_back(text_of(subject, "name"));
    }
  }
  std::ranges::stable_sort(problems, std::greater(), &ListedProblem::severity);
  return problems;
}

/// Formats the incidents of all `subjects` that are in `state`, newest first.
std::string incidents_of(const ServiceJson& subjects, const std::string& state,
                         std::string_view heading) {
  std::string text;
  for (const ServiceJson& subject : subjects) {
    for (const ServiceJson& each : std::views::reverse(list_of(subject, "incidents"))) {
      if (text_of(each, "state") != state) continue;
      text += wrap_line(fmt::format("{:{}}{}: {}", heading, kProblemIndent.size(),
                                    text_of(subject, "name"), text_of(each, "summary")),
                        kProblemIndent.size());
      text += labelled_lines(each, {"when", "cause", "lost", "risk"}) + step_lines(each);
    }
  }
  return text;
}

std::string details_of(const ServiceJson& subjects, Describe describe) {
  std::string text;
  for (const ServiceJson& subject : subjects) text += "\n" + wrap_lines(describe(subject));
  return text;
}

}  // namespace

std::string labelled_lines(const ServiceJson& incident, std::initializer_list<const char*> fields) {
  constexpr std::size_t kLabelWidth = 7;
  std::string lines;
  for (const char* const field : fields) {
    const std::string text = text_of(incident, field);
    if (text.empty()) continue;
    lines += wrap_line(
        fmt::format("{}{:{}}{}", kProblemIndent, field + std::string(":"), kLabelWidth, text),
        kProblemIndent.size() + kLabelWidth);
  }
  return lines;
}

StatusView status_view(const ServiceJson& subjects, Describe describe) {
  StatusView view{.text = incidents_of(subjects, "open", "INCIDENT")};
  for (const ListedProblem& problem : distinct_problems(subjects)) {
    view.attention.push_back(
        fmt::format("{}: {}", fmt::join(problem.subjects, ", "), problem.message));
    view.text += wrap_line("ATTENTION  " + view.attention.back(), kProblemIndent.size());
    view.text += problem.remedy;
  }
  if (view.attention.empty()) view.text = "All is well.\n";
  view.text += incidents_of(subjects, "recent", "EARLIER");
  view.text += details_of(subjects, describe);
  return view;
}

std::string no_answer_view(WallTime since, const std::string& error) {
  return wrap_line(fmt::format("NO ANSWER  since {}: {}", format_time(since), escape_key(error)),
                   kProblemIndent.size());
}

std::string unreachable_view(const ServiceJson& subjects, Describe describe, WallTime since,
                             const std::string& error) {
  return fmt::format("{}{}The last known status follows.\n{}", no_answer_view(since, error),
                     kProblemIndent, details_of(subjects, describe));
}

std::string colored(std::string_view status) {
  std::string text;
  bool is_bad = false;
  for (const auto each : std::views::split(status, '\n')) {
    const std::string_view line(each.begin(), each.end());
    const bool continues = line.starts_with(kProblemIndent) && !line.starts_with(kRemedyLabel);
    is_bad = (is_bad && continues) || line.starts_with("ATTENTION") ||
             line.starts_with("NO ANSWER") || line.contains("unhealthy");
    std::string_view color = is_bad || line.starts_with("INCIDENT") ? "\x1b[1;31m" : "";
    if (line.starts_with("All is well")) color = "\x1b[32m";
    text += fmt::format("{}{}{}\n", color, line, color.empty() ? "" : "\x1b[0m");
  }
  text.pop_back();  // the loop added one newline too many
  return text;
}

std::string event_view(const ServiceJson& event) {
  const auto at = std::chrono::milliseconds(static_cast<std::int64_t>(number_of(event, "at_ms")));
  std::string text = format_time(WallTime(at));
  if (const std::string node = text_of(event, "node"); !node.empty()) text += "  at " + node;
  for (const char* name : {"group", "event", "problem", "target", "key", "message"}) {
    const std::string part = text_of(event, name);
    if (!part.empty()) text += "  " + part;
  }
  return wrap_lines(text);
}

}  // namespace godwit::cli
