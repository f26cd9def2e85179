#include "cli/common/status_view.h"

#include <fmt/format.h>
#include <ranges>

#include "cli/common/json_fields.h"

namespace godwit::cli {
namespace {

/// Adds a subject's problems, each followed by its remedy.
void add_attention(const ServiceJson& subject, StatusView& view) {
  for (const ServiceJson& each : list_of(subject, "attention")) {
    const std::string target = text_of(each, "target");
    std::string line = fmt::format("{}: {}{}", text_of(subject, "name"),
                                   target.empty() ? "" : target + " ", text_of(each, "message"));
    const std::string todo = text_of(each, "todo");
    if (!todo.empty()) line += "\n           do: " + todo;
    view.attention.push_back(std::move(line));
  }
}

std::string details_of(const ServiceJson& subjects, Describe describe) {
  std::string text;
  for (const ServiceJson& subject : subjects) text += "\n" + describe(subject);
  return text;
}

}  // namespace

StatusView status_view(const ServiceJson& subjects, Describe describe) {
  StatusView view;
  for (const ServiceJson& subject : subjects) add_attention(subject, view);
  for (const std::string& each : view.attention) view.text += fmt::format("ATTENTION  {}\n", each);
  if (view.attention.empty()) view.text = "All is well.\n";
  view.text += details_of(subjects, describe);
  return view;
}

std::string unreachable_view(const ServiceJson& subjects, Describe describe, WallTime since,
                             const std::string& error) {
  return fmt::format("NO ANSWER  since {}: {}\n           The last known status follows.\n{}",
                     format_time(since), error, details_of(subjects, describe));
}

std::string colored(std::string_view status) {
  std::string text;
  for (const auto each : std::views::split(status, '\n')) {
    const std::string_view line(each.begin(), each.end());
    const bool is_bad = line.starts_with("ATTENTION") || line.starts_with("NO ANSWER") ||
                        line.contains("unhealthy");
    std::string_view color = is_bad ? "\x1b[1;31m" : "";
    if (line.starts_with("All is well")) color = "\x1b[32m";
    text += fmt::format("{}{}{}\n", color, line, color.empty() ? "" : "\x1b[0m");
  }
  text.pop_back();  // the loop added one newline too many
  return text;
}

std::string event_view(const ServiceJson& event) {
  const auto at = std::chrono::milliseconds(static_cast<std::int64_t>(number_of(event, "at_ms")));
  std::string text = format_time(WallTime(at));
  for (const char* name : {"group", "event", "target", "key", "message"}) {
    const std::string part = text_of(event, name);
    if (!part.empty()) text += "  " + part;
  }
  return text;
}

}  // namespace godwit::cli
