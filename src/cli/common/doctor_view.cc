#include "cli/common/doctor_view.h"

#include <fmt/format.h>

#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"

namespace godwit::cli {
namespace {

std::string subject_of(const ServiceJson& check) {
  std::string subject = text_of(check, "group");
  const std::string about = text_of(check, "about");
  if (!about.empty()) subject += (subject.empty() ? "" : " ") + about;
  return subject.empty() ? "" : subject + ": ";
}

}  // namespace

std::string doctor_view(const ServiceJson& report) {
  std::string text;
  std::size_t passed = 0;
  for (const ServiceJson& check : list_of(report, "checks")) {
    const std::string severity = upper(text_of(check, "severity"));
    if (severity == "OK") {
      ++passed;
      continue;
    }
    text += fmt::format("{:<10}{}{}  [{}]\n          why: {}\n          do:  {}\n", severity,
                        subject_of(check), text_of(check, "what"), text_of(check, "id"),
                        text_of(check, "why"), text_of(check, "todo"));
  }
  text += counted(passed, "check") + " passed.\n";
  if (!report.value("probed", true)) {
    text += "The stores were not probed, so access and clocks were not checked.\n";
  }
  return text;
}

int exit_code_of_doctor(const ServiceJson& report) {
  const std::string severity = text_of(report, "severity");
  if (severity == "problem") return kDifferences;
  return severity == "warning" ? kPartial : kDone;
}

}  // namespace godwit::cli
