#include "cli/store_doctor.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/common/command.h"
#include "store/coding/coding_spec.h"
#include "store/s3/s3_probe.h"

namespace godwit::cli {

std::optional<std::string> store_named(const Session& session, const std::string& argument) {
  if (argument.find_first_of(":/") != std::string::npos) return argument;
  const Config& config = session.config();
  const bool is_group = std::ranges::count(config.groups, argument) > 0;
  if (is_group || !config.remotes.contains(argument)) return std::nullopt;
  return argument + ":";
}

Task<int> run_store_doctor(Session& session, const std::string& location) {
  GODWIT_CO_TRY(Location where, session.locate(location, LocationKind::tree));
  // Test the backend itself, without the wrappers that would hide an S3 store's dialect.
  GODWIT_CO_CHECK(coding::take_coding(where.spec));
  where.spec.options.erase("escape_keys");
  if (where.spec.scheme == "s3" && where.spec.name == "*") {
    co_return usage_error("doctor tests one bucket, not a whole service", "write s3://BUCKET");
  }
  GODWIT_CO_TRY(const auto store, session.open(std::move(where.spec), Role::source));
  const auto findings = co_await s3::probe_store(session.context(), *store);
  GODWIT_CO_CHECK(co_await store->close());
  GODWIT_CO_CHECK(findings);
  const std::string& url = store->identity().url;
  std::string text = fmt::format("{:<13}{}\n", "store", url);
  ServiceJson list = ServiceJson::array();
  for (const s3::Finding& finding : *findings) {
    text += fmt::format("{:<13}{}{}{}{}\n", finding.name, finding.is_problem ? "PROBLEM: " : "",
                        finding.found, finding.action.empty() ? "" : ": godwit ", finding.action);
    list.push_back({{"name", finding.name},
                    {"found", finding.found},
                    {"action", finding.action},
                    {"problem", finding.is_problem}});
  }
  print_result(session, {{"store", url}, {"findings", std::move(list)}}, text);
  co_return std::ranges::any_of(*findings, &s3::Finding::is_problem) ? kDifferences : kDone;
}

}  // namespace godwit::cli
