#include "daemon/common/problem_table.h"

#include <fmt/format.h>

namespace godwit::daemon {

std::string Attention::todo() const {
  std::string line;
  for (const auto& [text, command] : remedy) {
    if (!line.empty()) line += "; ";
    line += fmt::format("{}{}{}", text, text.empty() || command.empty() ? "" : ": ", command);
  }
  return line;
}

Shape shape_of(const RemedyStep& step) {
  return {"RemedyStep", {{"text", if_any(step.text)}, {"command", if_any(step.command)}}};
}

Shape shape_of(const Attention& attention) {
  return {"Attention",
          {{"kind", attention.kind},
           {"severity", {to_string(attention.severity), "advice|warning|problem"}},
           {"message", attention.message},
           {"target", if_any(attention.subject.target)},
           {"resource", if_any(attention.subject.resource), "the file or service concerned"},
           {"why", attention.consequence, "the consequence"},
           {"todo", attention.todo(), "suggested action"},
           {"steps", attention.remedy, "the parts of `todo`"},
           {"symptom", only_if(attention.is_symptom, true), "an open incident explains this"},
           {"page", if_any(attention.console.page), "the console's page for the remedy"},
           {"refuses_writes", only_if(attention.console.refuses_writes, true)}}};
}

Remedy filled_in(Remedy remedy, const ProblemSubject& subject) {
  const auto fill = [&subject](const std::string& pattern) {
    return fmt::format(fmt::runtime(pattern), fmt::arg("group", subject.group),
                       fmt::arg("target", subject.target), fmt::arg("resource", subject.resource));
  };
  for (RemedyStep& step : remedy) step = {fill(step.text), fill(step.command)};
  return remedy;
}

}  // namespace godwit::daemon
