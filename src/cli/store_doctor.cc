#include "cli/store_doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "cli/common/command.h"
#include "cli/common/format.h"
#include "daemon/setup.h"
#include "store/coding/coding_spec.h"
#include "store/s3/s3_probe.h"

namespace godwit::cli {
namespace {

/// Prints what adopting the whole service `spec` would import, and what it would not.
Task<int> preview_import(Session& session, StoreSpec spec) {
  const std::string url = spec.to_url();
  GODWIT_CO_TRY(const auto preview, co_await daemon::plan_imports(
                                        session.context(), session.client(), std::move(spec)));
  std::string text;
  ServiceJson buckets = ServiceJson::array();
  bool is_complete = true;
  for (const auto& plan : preview.buckets) {
    const std::vector<std::string> imported = plan.imported();
    text += escape_key(plan.bucket) + "\n";
    if (!imported.empty()) text += fmt::format("  imports       {}\n", fmt::join(imported, ", "));
    for (const std::string& line : plan.not_imported)
      text += fmt::format("  NOT IMPORTED  {}\n", escape_key(line));
    buckets.push_back(
        {{"name", plan.bucket}, {"imported", imported}, {"not_imported", plan.not_imported}});
    is_complete = is_complete && plan.not_imported.empty();
  }
  text += "In all buckets\n";
  for (const std::string& line : preview.changes) text += fmt::format("  CHANGES       {}\n", line);
  text += "Nothing was changed. For the users, see godwit key import --minio FILE --dry-run.\n";
  print_result(session,
               {{"store", url}, {"buckets", std::move(buckets)}, {"changes", preview.changes}},
               text);
  co_return is_complete ? kDone : kDifferences;
}

/// Returns what changes for the clients of a single bucket, which godwit serves without an import.
std::vector<s3::Finding> changes_without_import() {
  return {{"import", "none, except from s3://*",
           "serves this bucket without its policy, CORS rules, older versions and locks"},
          {"acls", "MinIO and some other services ignore public-read",
           "obeys that ACL, unless you set IgnorePublicAcls at godwit's S3 endpoint"}};
}

}  // namespace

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
  const bool is_s3 = where.spec.scheme == "s3";
  if (is_s3 && where.spec.name == "*") {
    co_return co_await preview_import(session, std::move(where.spec));
  }
  GODWIT_CO_TRY(const auto store, session.open(std::move(where.spec), Role::source));
  auto findings = co_await s3::probe_store(session.context(), *store);
  GODWIT_CO_CHECK(co_await store->close());
  GODWIT_CO_CHECK(findings);
  if (is_s3) std::ranges::move(changes_without_import(), std::back_inserter(*findings));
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
