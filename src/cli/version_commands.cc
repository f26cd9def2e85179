#include <fmt/format.h>

#include <memory>
#include <optional>

#include "base/bytes.h"
#include "cli/common/json_fields.h"
#include "cli/review_view.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

/// Keys to restore per request. Small, so that progress is visible and Ctrl-C takes effect soon.
constexpr std::size_t kStepsPerRequest = 100;

struct VersionArguments {
  ServiceOptions service;
  std::string key;
  std::optional<std::string> prefix;
  std::string at;
  std::string version;
  bool remove_newer = false;
  bool yes = false;
  bool dry_run = false;
};

struct PurgeArguments {
  ServiceOptions service;
  std::optional<std::string> prefix;
  std::string before;
  bool yes = false;
  bool dry_run = false;
};

Result<void> check_restore(const VersionArguments& a) {
  if (a.key.empty() != a.prefix.has_value()) {
    return usage_error("specify either a key or --prefix", "godwit restore --help");
  }
  // Reject an empty prefix: it matches every key, and usually comes from an unset shell variable.
  if (a.prefix == "")
    return usage_error("the prefix is empty", "to restore a whole group, use --prefix GROUP:");
  if (a.prefix && (a.at.empty() || !a.version.empty())) {
    return usage_error("--prefix needs --at and does not accept --version",
                       "--at 2h, or --at 2026-11-21T05:30:00Z");
  }
  if (a.at.empty() == a.version.empty()) {
    return usage_error("specify either --at TIME or --version ID",
                       "godwit ls --versions KEY lists times and IDs");
  }
  return {};
}

ServiceJson restore_request(const VersionArguments& a, const std::string& key) {
  ServiceJson request{{a.prefix ? "prefix" : "key", key},
                      {"remove_newer", a.remove_newer},
                      {"dry_run", a.dry_run || (a.prefix && !a.yes)},
                      {"limit", kStepsPerRequest}};
  if (!a.at.empty()) request["at"] = a.at;
  if (!a.version.empty()) request["version"] = a.version;
  return request;
}

void print_step(Session& session, const ServiceJson& step, const RestoreCounts& counts) {
  if (wants_json(session)) {
    print(session, step.dump() + "\n");
  } else if (step.contains("error")) {
    session.streams().err << step_view(step, counts) << "\n";
  } else if (session.output().detail() != Detail::quiet) {
    print(session, step_view(step, counts) + "\n");
  }
}

/// Requests pages until the restore is complete. `counts` is valid even after a failure.
Task<void> restore_all(Session& session, ServiceClient& client, ServiceCall call,
                       RestoreCounts& counts) {
  StatusLine line(session);
  for (;;) {
    line.draw(restore_view(counts) + " ...");
    GODWIT_CO_TRY(const ServiceJson page, co_await client.call(call));
    line.erase();
    // Pin a relative time such as "2h", so that all pages use the same point in time.
    counts.at = page.value("at", "");
    if (!counts.at.empty()) call.body["at"] = counts.at;
    for (const ServiceJson& step : list_of(page, "steps")) {
      counts.add(step);
      print_step(session, step, counts);
    }
    const std::string next = page.value("next", "");
    if (next.empty()) co_return Result<void>();
    call.body["start_after"] = next;
  }
}

void print_summary(Session& session, const RestoreCounts& counts) {
  if (wants_json(session)) {
    ServiceJson summary{{"event", "summary"},          {"dry_run", counts.dry_run},
                        {"restored", counts.restored}, {"removed", counts.removed},
                        {"failed", counts.failed},     {"bytes", counts.bytes}};
    if (!counts.at.empty()) summary["at"] = counts.at;
    print(session, summary.dump() + "\n");
  } else if (session.output().detail() != Detail::quiet) {
    print(session, restore_view(counts) + "\n");
  }
}

Task<int> run_restore(Session& session, const VersionArguments& a) {
  GODWIT_CO_CHECK(check_restore(a));
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  const std::string text = a.prefix.value_or(a.key);
  GODWIT_CO_TRY(const GroupKey named, co_await split_group(client, text));
  const ServiceCall call{.method = "POST",
                         .path = group_path(named.group, "/restore"),
                         .body = restore_request(a, named.key)};
  RestoreCounts counts{.dry_run = call.body.value("dry_run", true)};
  const Result<void> ended = co_await restore_all(session, client, call, counts);
  const bool has_steps = counts.restored + counts.removed + counts.failed > 0;
  if (!ended && a.key.ends_with('/') && ended.error().reason() == Reason::no_such_version) {
    co_return fail(Error(ended.error()).with_hint("use --prefix to restore a folder"));
  }
  if (!ended && !has_steps) co_return std::unexpected(ended.error());
  print_summary(session, counts);
  if (!ended) {
    session.output().error(
        Error(ended.error())
            .with_hint(fmt::format("repeat the command with --at {} to resume", counts.at)));
    co_return ended.error().code() == Code::cancelled ? kInterrupted : kPartial;
  }
  if (counts.dry_run && has_steps) {
    print_text(session, a.dry_run ? "Nothing was restored.\n"
                                  : "Nothing was restored; add --yes to proceed.\n");
  }
  if (!has_steps && a.prefix) {
    print_text(session, fmt::format("No key under '{}' has changed since that time. If you "
                                    "expected changes, check the prefix and the time.\n",
                                    named.key));
  }
  co_return counts.failed > 0 ? kPartial : kDone;
}

std::string purge_view(const ServiceJson& total) {
  const std::uint64_t versions = total["versions"];
  return fmt::format("{} {} older version{} ({} per store) replaced by {}",
                     total["dry_run"] ? "would delete" : "deleted", versions,
                     versions == 1 ? "" : "s", format_bytes(total["bytes"].get<Bytes>()),
                     total["before"].get<std::string>());
}

/// Requests pages until the purge is complete, and adds them to `total`.
Task<void> purge_all(Session& session, ServiceClient& client, ServiceCall call,
                     ServiceJson& total) {
  StatusLine line(session);
  for (;;) {
    GODWIT_CO_TRY(const ServiceJson page, co_await client.call(call));
    // Pin a relative time such as "7d", so that all pages use the same point in time.
    total["before"] = call.body["before"] = page.value("before", "");
    for (const char* const count : {"versions", "bytes", "failed"}) {
      total[count] = total[count].get<std::uint64_t>() + page.value(count, std::uint64_t{0});
    }
    if (page.contains("first_error") && !total.contains("first_error")) {
      total["first_error"] = page["first_error"];
    }
    const std::string next = page.value("next", "");
    if (next.empty()) co_return Result<void>();
    call.body["start_after"] = next;
    line.draw(purge_view(total) + " ...");
  }
}

Task<int> run_purge(Session& session, const PurgeArguments& a) {
  // An empty prefix matches every key, and usually comes from an unset shell variable.
  if (a.prefix == "")
    co_return usage_error("the prefix is empty", "omit the prefix to prune all keys");
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  const std::string prefix = a.prefix.value_or("");
  GODWIT_CO_TRY(const GroupKey named, co_await split_group(client, prefix));
  const bool dry_run = a.dry_run || !a.yes;
  const ServiceCall call{
      .method = "POST",
      .path = group_path(named.group, "/purge"),
      .body = {{"prefix", named.key}, {"before", a.before}, {"dry_run", dry_run}}};
  ServiceJson total{{"dry_run", dry_run}, {"versions", 0}, {"bytes", 0}, {"failed", 0}};
  const Result<void> ended = co_await purge_all(session, client, call, total);
  if (!ended && !total.contains("before")) co_return std::unexpected(ended.error());
  print(session, (wants_json(session) ? total.dump() : purge_view(total)) + "\n");
  if (!ended) {
    session.output().error(Error(ended.error()).with_hint("repeat the command to resume"));
    co_return ended.error().code() == Code::cancelled ? kInterrupted : kPartial;
  }
  if (total["failed"] != 0) {
    session.output().error(
        Error(Code::permission_denied,
              fmt::format("the store refused to delete {} of the versions: {}",
                          total["failed"].get<std::uint64_t>(), total.value("first_error", ""))));
    co_return kPartial;
  }
  if (!a.yes && !a.dry_run && total["versions"] != 0) {
    print_text(session, "Nothing was deleted; add --yes to proceed.\n");
  }
  co_return kDone;
}

}  // namespace

Task<GroupKey> split_group(ServiceClient& client, const std::string& text) {
  const std::size_t colon = text.find(':');
  GroupKey found{.group = text.substr(0, colon), .key = text};
  if (colon != std::string::npos) {
    GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
    for (const ServiceJson& group : groups) {
      if (group["name"] != found.group) continue;
      found.key.erase(0, colon + 1);
      co_return found;
    }
  }
  GODWIT_CO_TRY(found.group, co_await client.group());
  co_return found;
}

Task<int> list_versions(Session& session, const ServiceOptions& service, const std::string& text) {
  if (service.group.empty() && text.contains("://") && is_store_url(text))
    co_return usage_error("--versions applies only to a group", "write GROUP:KEY");
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, service));
  GODWIT_CO_TRY(const GroupKey named, co_await split_group(client, text));
  const std::string path = group_path(named.group, "/versions?key=" + url_encode(named.key));
  GODWIT_CO_TRY(const ServiceJson found, co_await client.get(path));
  const ServiceJson& versions = list_of(found, "versions");
  if (found.contains("unreachable")) {
    session.streams().err << fmt::format(
        "The primary {} is unreachable, so the latest versions may be missing.\n",
        text_of(found, "unreachable"));
  }
  if (versions.empty()) {
    const char* const of_folder = "versions are listed per key; specify a key in the folder";
    session.output().error(
        Error(Code::not_found, fmt::format("{} has no version of '{}'", named.group, named.key))
            .with_hint(named.key.ends_with('/') ? of_folder : ""));
    co_return kDifferences;
  }
  print_list(session, versions, versions_view(versions));
  co_return kDone;
}

void add_restore_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<VersionArguments>();
  CLI::App& command =
      add_service_command(app, chosen, a, "restore",
                          "restore an earlier version of a key or of a whole prefix", &run_restore);
  command.add_option("KEY", a->key, "key to restore, as [GROUP:]KEY");
  command.add_option("--prefix", a->prefix,
                     "instead of KEY: restore all keys that start with [GROUP:]PREFIX");
  command.add_option("--at", a->at,
                     "point in time: ISO 8601 (UTC by default), or an age such as 2h");
  command.add_option("--version", a->version,
                     "instead of --at: a version ID printed by `ls --versions`");
  command.add_flag("--delete", a->remove_newer, "remove keys that did not exist at that time");
  command.add_option("--group", a->service.group, "group name (default: the only group)");
  command.add_flag("--yes", a->yes, "with --prefix: execute the plan (default: only print it)");
  command.add_flag("-n,--dry-run", a->dry_run, "only print the plan, even with --yes");
  command.footer(R"(
Requires `keep_versions` in the group. Each changed key gets a new write, which is replicated to all
stores. The replaced version is kept, so a restore can be undone. Unchanged keys are skipped.

Exit codes: 0 success or the plan was printed, 2 usage error, 3 some keys failed or the restore was
aborted, 4 nothing was restored: the version does not exist, or the group keeps no versions.

Examples:
  godwit restore reports/may.csv --at '2h ago'
  godwit restore backups:reports/may.csv --version ID
  godwit restore --prefix backups:reports/ --at 2026-11-21T05:30:00Z
  godwit restore --prefix backups:reports/ --at 2026-11-21T05:30:00Z --delete --yes)");
}

void add_purge_command(CLI::App& parent, ChosenCommand& chosen) {
  const auto a = std::make_shared<PurgeArguments>();
  CLI::App& command =
      add_service_command(parent, chosen, a, "versions",
                          "delete older versions before they expire, to free space", &run_purge);
  command
      .add_option("--before", a->before,
                  "delete versions replaced by this time: ISO 8601, or an age such as 7d")
      ->required();
  command.add_option("PREFIX,--prefix", a->prefix,
                     "only versions of keys that start with [GROUP:]PREFIX");
  command.add_option("--group", a->service.group, "group name (default: the only group)");
  command.add_flag("--yes", a->yes, "delete the versions (default: only count them)");
  command.add_flag("-n,--dry-run", a->dry_run, "only count the versions, even with --yes");
  command.footer(R"(
The versions are deleted from all stores and cannot be restored. Current versions are never deleted.

Exit codes: 0 success or the versions were only counted, 2 usage error, 3 some versions were not
deleted, 4 the request failed.

Examples:
  godwit prune versions --before 7d
  godwit prune versions backups:tmp/ --before 0s --yes)");
}

}  // namespace godwit::cli
