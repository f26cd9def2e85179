#include <fmt/format.h>

#include <memory>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "cli/common/json_fields.h"
#include "cli/group_store.h"
#include "cli/service_command.h"
#include "cli/service_view.h"
#include "godwit/version.h"
#include "store/objects.h"
#include "transfer/filter.h"
#include "transfer/gc.h"
#include "transfer/retention.h"
#include "world/signal.h"

namespace godwit::cli {
namespace {

/// Number of concurrent HEAD requests.
constexpr std::size_t kConcurrentHeads = 16;

struct PruneArguments {
  ServiceOptions service;
  std::string location;
  std::vector<std::string> include;
  std::string within;
  std::string older_than = "24h";
  RetentionPolicy retention;
  bool yes = false;
  bool dry_run = false;
};

/// Lists the objects directly under the store's root, without recursing.
Task<std::vector<ListEntry>> list_backups(Session& session, Store& store) {
  const ListOptions options{.depth = Depth::level};
  const std::unique_ptr<Listing> listing = store.list(options);
  std::vector<ListEntry> all;
  for (;;) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(session.context()));
    if (page.empty()) co_return all;
    std::erase_if(page, [](const ListEntry& entry) { return entry.is_prefix; });
    std::ranges::move(page, std::back_inserter(all));
  }
}

/// Work queue shared by the concurrent `head_worker` tasks.
struct HeadQueue {
  const Context& context;
  Store& store;
  const std::vector<ListEntry>& all;
  std::vector<Backup> backups = {};
  std::size_t next = 0;
  Result<void> result{};
};

asio::awaitable<void> head_worker(HeadQueue& queue) {
  while (queue.result && queue.next < queue.all.size()) {
    const std::string& key = queue.all[queue.next++].key;
    Result<ObjectInfo> info = co_await queue.store.head(queue.context, key);
    if (info) {
      info->key = key;
      // A group hides godwit's metadata, and reports the version as the label.
      const bool is_group = queue.store.identity().scheme == "group";
      const auto version =
          Version::parse(is_group ? info->label : info->metadata.user[kVersionMetadata]);
      const auto written = version ? std::optional(version->time.wall()) : std::nullopt;
      queue.backups.push_back(transfer::backup_of(*info, written, BackupType::full));
    } else {
      queue.result = std::unexpected(info.error());
    }
  }
}

/// Returns the backups that match `filter`.
Task<std::vector<Backup>> find(Session& session, Store& store, const transfer::Filter& filter) {
  GODWIT_CO_TRY(std::vector<ListEntry> all, co_await list_backups(session, store));
  std::erase_if(all, [&](const ListEntry& entry) { return !filter.takes_key(entry.key); });
  HeadQueue queue{.context = session.context(), .store = store, .all = all};
  TaskGroup tasks(session.world().executor());
  for (std::size_t i = 0; i < kConcurrentHeads; ++i) tasks.spawn(head_worker(queue));
  co_await tasks.join();
  // Fail if any age is unknown, instead of risking the deletion of a recent backup.
  if (!queue.result) co_return std::unexpected(std::move(queue.result).error());
  co_return std::move(queue.backups);
}

Result<RetentionPolicy> retention_of(const PruneArguments& a) {
  RetentionPolicy retention = a.retention;
  if (!a.within.empty()) {
    GODWIT_TRY(retention.within, parse_duration(a.within));
  }
  if (!retention.keeps_nothing()) return retention;
  return usage_error("no retention rule specified", "for example --keep-daily 7 --keep-monthly 12");
}

Result<transfer::Filter> filter_of(const PruneArguments& a) {
  transfer::Filter filter;
  for (const std::string& pattern : a.include) {
    GODWIT_TRY(transfer::Glob glob, transfer::Glob::parse(pattern));
    filter.rules.push_back({transfer::FilterAction::include, std::move(glob)});
  }
  return filter;
}

/// Prints the result for one backup. `verdict` is "keep", "would_delete" or "deleted".
void print_verdict(Session& session, const RetentionDecision& decision, const char* verdict) {
  const Backup& backup = decision.backup;
  if (wants_json(session)) {
    const nlohmann::ordered_json json{{"key", backup.key},
                                      {"modified", format_time(backup.created)},
                                      {"size", backup.size},
                                      {"verdict", verdict},
                                      {"reasons", decision.reasons}};
    session.output().line(
        json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace));
    return;
  }
  const std::string reasons =
      decision.reasons.empty() ? "" : fmt::format("  ({})", fmt::join(decision.reasons, ", "));
  session.output().line(fmt::format("{}  {}  {}{}", verdict, format_time(backup.created),
                                    escape_key(backup.key), reasons));
}

Task<int> run_prune(Session& session, const PruneArguments& a) {
  GODWIT_CO_TRY(const RetentionPolicy retention, retention_of(a));
  GODWIT_CO_TRY(const transfer::Filter filter, filter_of(a));
  GODWIT_CO_CHECK(check_consent(a.yes, a.dry_run, "prune removes old backups in " + a.location));
  GODWIT_CO_CHECK(check_api_options(session, a.service, a.location));
  GODWIT_CO_TRY(const auto backups, open_folder(session, a.service, a.location, Role::source));
  GODWIT_CO_TRY(std::vector<Backup> all, co_await find(session, *backups, filter));
  int exit_code = kDone;
  for (const RetentionDecision& decision : plan_retention(retention, std::move(all))) {
    if (!decision.reasons.empty() || a.dry_run) {
      print_verdict(session, decision, decision.reasons.empty() ? "would_delete" : "keep");
      continue;
    }
    const Result<void> removed =
        co_await remove_one(session.context(), *backups, decision.backup.key);
    if (removed) {
      print_verdict(session, decision, "deleted");
    } else {
      session.output().error(removed.error());
      exit_code = kPartial;
      if (decision.backup.type == BackupType::incremental) break;  // its base must stay too
    }
  }
  co_return exit_code;
}

/// Like `transfer::gc`, for the uploads that S3 clients have started in a group.
Task<transfer::GcSummary> prune_group_uploads(Session& session, const PruneArguments& a,
                                              const GroupLocation& location, Duration older_than) {
  using transfer::EventKind;
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  const std::string path = group_path(location.group, "/uploads");
  GODWIT_CO_TRY(const ServiceJson reply,
                co_await client.get(path + "?prefix=" + url_encode(location.folder())));
  const EventKind done = a.dry_run ? EventKind::would_delete : EventKind::deleted;
  transfer::GcSummary summary;
  for (const ServiceJson& upload : list_of(reply, "uploads")) {
    ++summary.found;
    if (std::chrono::milliseconds(upload.value("age_ms", std::int64_t{0})) < older_than) continue;
    const std::string id = upload.value("id", "");
    const std::string key = upload.value("key", "");
    const ServiceCall call{.method = "DELETE", .path = fmt::format("{}/{}", path, url_encode(id))};
    Result<ServiceJson> aborted;
    if (!a.dry_run) aborted = co_await client.call(call);
    GODWIT_CO_CHECK(session.context().check());
    ++(aborted ? summary.removed : summary.failed);
    session.output().on_event({.kind = aborted ? done : EventKind::failed,
                               .key = key,
                               .error = aborted ? nullptr : &aborted.error(),
                               .message = id});
  }
  co_return summary;
}

Task<int> run_prune_uploads(Session& session, const PruneArguments& a) {
  GODWIT_CO_CHECK(check_api_options(session, a.service, a.location));
  GODWIT_CO_TRY(const Duration age, parse_duration(a.older_than));
  const transfer::Run run = a.dry_run ? transfer::Run::dry : transfer::Run::real;
  transfer::GcSummary summary;
  if (const auto in_group = group_location(session, a.service, a.location)) {
    GODWIT_CO_TRY(summary, co_await prune_group_uploads(session, a, *in_group, age));
  } else {
    GODWIT_CO_TRY(const Location location, session.locate(a.location, LocationKind::tree));
    GODWIT_CO_TRY(const std::unique_ptr<Store> store, session.open(location.spec, Role::source));
    const std::string prefix;  // the store is already opened at the location's prefix
    GODWIT_CO_TRY(summary, co_await transfer::gc(session.context(), *store, prefix, age, run,
                                                 session.output()));
  }
  session.output().summary(summary, run);
  co_return summary.failed > 0 ? kPartial : kDone;
}

void add_rules(CLI::App& command, PruneArguments& a) {
  command.add_option(
      "--keep-within", a.within,
      "keep all backups that are at most this much older than the newest, such as 7d");
  command.add_option("--keep-last", a.retention.last, "keep the newest N backups");
  const auto add_period = [&command](const char* option, auto& count, const char* periods) {
    command.add_option(option, count,
                       fmt::format("keep the newest backup of each of the last N {}", periods));
  };
  add_period("--keep-hourly", a.retention.hourly, "hours");
  add_period("--keep-daily", a.retention.daily, "days");
  add_period("--keep-weekly", a.retention.weekly, "weeks");
  add_period("--keep-monthly", a.retention.monthly, "months");
  add_period("--keep-yearly", a.retention.yearly, "years");
}

void add_prune_backups(CLI::App& parent, ChosenCommand& chosen) {
  const auto a = std::make_shared<PruneArguments>();
  CLI::App& command = add_service_command(
      parent, chosen, a, "backups", "remove old backups according to retention rules", &run_prune);
  command.add_option("LOCATION", a->location, "folder in which each object is one backup")
      ->required();
  command.add_option("--group", a->service.group,
                     "treat LOCATION as a prefix in this group, and prune all its stores");
  add_rules(command, *a);
  command.add_option("--include", a->include, "consider only keys that match this glob")
      ->expected(1);
  command.add_flag("-n,--dry-run", a->dry_run,
                   "print the decision for each backup without removing any");
  command.add_flag("--yes", a->yes, "confirm the removal");
  command.footer(R"(
A backup is kept if any rule keeps it, and the newest backup is always kept. Periods are in
UTC. Periods without a backup do not count, so pruning stops when backups stop. Subfolders of
LOCATION are ignored. The age of a backup comes from its metadata (rclone's mtime or godwit's
version), otherwise from the store's modification time. For a bucket-to-bucket copy, that is
the time of the copy, so prune the original. If objects have backup-type metadata, the base
of a kept incremental backup is kept too, and so is a backup of an unknown type.

Exit codes: 3 if some backups could not be removed.

Examples:
  godwit prune backups s3://b/db --keep-within 7d --keep-daily 30 --keep-monthly 12 --dry-run
  godwit prune backups s3://b/all --include 'orders-*' --keep-daily 30 --yes
  godwit prune backups main:dumps/db --keep-daily 7 --keep-yearly 10 --yes)");
}

void add_prune_uploads(CLI::App& parent, ChosenCommand& chosen) {
  const auto a = std::make_shared<PruneArguments>();
  CLI::App& command = add_service_command(parent, chosen, a, "uploads",
                                          "abort unfinished multipart uploads", run_prune_uploads);
  command.add_option("LOCATION", a->location, "store, group or folder to clean up")->required();
  command.add_option("--older-than", a->older_than, "abort only uploads older than this age")
      ->capture_default_str();
  command.add_flag("-n,--dry-run", a->dry_run, "print the uploads without aborting them");
  command.footer(
      "\nExamples:\n  godwit prune uploads --older-than 7d -n s3://b\n"
      "  godwit prune uploads main:    # the uploads of S3 clients in the group main\n"
      "  godwit prune uploads sgp1:    # the store of that name in the config file");
}

}  // namespace

CLI::App& add_prune_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& prune =
      *app.add_subcommand("prune", "delete old backups, older versions or unfinished uploads");
  prune.require_subcommand(1);
  prune.footer(R"(
Examples:
  godwit prune backups main:dumps/db --keep-daily 7 --dry-run
  godwit prune uploads s3://b
  godwit prune versions main:photos/ --before 7d)");
  add_prune_backups(prune, chosen);
  add_prune_uploads(prune, chosen);
  return prune;
}

}  // namespace godwit::cli
