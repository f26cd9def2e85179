#include <fmt/format.h>

#include <memory>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "cli/service_command.h"
#include "cli/service_view.h"
#include "godwit/version.h"
#include "http/url.h"
#include "transfer/filter.h"
#include "transfer/modified.h"
#include "transfer/retention.h"
#include "world/signal.h"

namespace godwit::cli {
namespace {

using transfer::Retained;
using transfer::Retention;

/// Number of concurrent HEAD requests.
constexpr std::size_t kConcurrentHeads = 16;

struct PruneArguments {
  ServiceOptions service;
  std::string location;
  std::vector<std::string> include;
  std::string within;
  Retention retention;
  bool yes = false;
  bool dry_run = false;
};

/// Returns a backup's creation time: when godwit wrote it, or the source file's mtime if earlier.
/// The store's Last-Modified is not used, because a copy made years later would look new.
std::optional<WallTime> creation_time(std::string_view version, std::string_view modified) {
  const auto kept = transfer::parse_modified(modified);
  const auto written = Version::parse(version);
  if (!written) return kept;
  return std::min(written->time.wall(), kept.value_or(WallTime::max()));
}

/// A collection of backups, in a store or in a group.
class Backups {
 public:
  virtual ~Backups() = default;
  /// Lists the objects directly under the location, without recursing.
  [[nodiscard]] virtual Task<std::vector<ListEntry>> list() = 0;
  /// Returns the creation time of a listed backup.
  [[nodiscard]] virtual Task<WallTime> created_at(const ListEntry& backup) = 0;
  [[nodiscard]] virtual Task<void> remove(const std::string& key) = 0;
};

class StoreBackups final : public Backups {
 public:
  StoreBackups(Session& session, std::unique_ptr<Store> store)
      : session_(session), store_(std::move(store)) {}

  Task<std::vector<ListEntry>> list() override {
    const ListOptions options{.depth = Depth::level};
    const std::unique_ptr<Listing> listing = store_->list(options);
    std::vector<ListEntry> all;
    for (;;) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(session_.context()));
      if (page.empty()) co_return all;
      std::erase_if(page, &ListEntry::is_prefix);
      std::ranges::move(page, std::back_inserter(all));
    }
  }
  Task<WallTime> created_at(const ListEntry& backup) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await store_->head(session_.context(), backup.key));
    auto& user = info.metadata.user;
    co_return creation_time(user[kVersionMetadata], user[kModifiedMetadata])
        .value_or(info.modified);
  }
  Task<void> remove(const std::string& key) override {
    const std::array keys = {key};
    GODWIT_CO_TRY(auto removed, co_await store_->remove(session_.context(), keys));
    co_return std::move(removed.front());
  }

 private:
  Session& session_;
  std::unique_ptr<Store> store_;
};

/// Backups in a group. The daemon deletes them from all of the group's stores.
class GroupBackups final : public Backups {
 public:
  GroupBackups(ServiceClient client, const std::string& group, std::string prefix)
      : client_(std::move(client)),
        objects_(group_path(group, "/objects")),
        prefix_(std::move(prefix)) {
    if (!prefix_.empty() && !prefix_.ends_with('/')) prefix_ += '/';
  }

  Task<std::vector<ListEntry>> list() override {
    std::vector<ListEntry> all;
    std::string last;
    for (bool more = true; more;) {
      const std::string path = fmt::format("{}?prefix={}&start_after={}", objects_,
                                           url_encode(prefix_), url_encode(last));
      GODWIT_CO_TRY(const ServiceJson page, co_await client_.get(path));
      for (const ServiceJson& object : page["objects"]) {
        last = object["key"].get<std::string>();
        const std::string name = last.substr(prefix_.size());
        if (name.empty() || name.contains('/')) continue;
        all.push_back({.key = name, .size = object["size"].get<Bytes>()});
      }
      more = page["more"].get<bool>();
    }
    co_return all;
  }
  Task<WallTime> created_at(const ListEntry& backup) override {
    GODWIT_CO_TRY(const http::Headers headers, co_await client_.head(path_of(backup.key)));
    const auto header = [&headers](const char* name) { return headers.find(name).value_or(""); };
    const auto time = creation_time(header("X-Godwit-Version"), header("X-Godwit-Meta-Mtime"));
    if (time) co_return *time;
    co_return fail(Code::corrupted,
                   fmt::format("the daemon returned no creation time for '{}'", backup.key));
  }
  Task<void> remove(const std::string& key) override {
    const ServiceCall call{.method = "DELETE", .path = path_of(key)};
    GODWIT_CO_CHECK(co_await client_.call(call));
    co_return Result<void>();
  }

 private:
  [[nodiscard]] std::string path_of(const std::string& key) const {
    return fmt::format("{}/{}", objects_, http::uri_encode(prefix_ + key, http::Slash::keep));
  }

  ServiceClient client_;
  std::string objects_;
  std::string prefix_;
};

Task<std::unique_ptr<Backups>> open(Session& session, const PruneArguments& a) {
  if (a.service.group.empty() && a.service.api.empty()) {
    GODWIT_CO_TRY(auto store, session.open_tree(a.location, Role::source));
    co_return std::make_unique<StoreBackups>(session, std::move(store));
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  co_return std::make_unique<GroupBackups>(std::move(client), group, a.location);
}

/// Work queue shared by the concurrent `head_worker` tasks.
struct HeadQueue {
  Backups& backups;
  std::vector<ListEntry>& all;
  std::size_t next = 0;
  Result<void> result{};
};

asio::awaitable<void> head_worker(HeadQueue& queue) {
  while (queue.result && queue.next < queue.all.size()) {
    ListEntry& backup = queue.all[queue.next++];
    const Result<WallTime> time = co_await queue.backups.created_at(backup);
    if (time) {
      backup.modified = *time;
    } else {
      queue.result = std::unexpected(time.error());
    }
  }
}

/// Returns the backups that match `filter`, with `modified` set to their creation time.
Task<std::vector<ListEntry>> find(Session& session, Backups& backups,
                                  const transfer::Filter& filter) {
  GODWIT_CO_TRY(std::vector<ListEntry> all, co_await backups.list());
  std::erase_if(all, [&](const ListEntry& entry) { return !filter.takes_key(entry.key); });
  HeadQueue queue{.backups = backups, .all = all};
  TaskGroup tasks(session.world().executor());
  for (std::size_t i = 0; i < kConcurrentHeads; ++i) tasks.spawn(head_worker(queue));
  co_await tasks.join();
  // Fail if any age is unknown, instead of risking the deletion of a recent backup.
  if (!queue.result) co_return std::unexpected(std::move(queue.result).error());
  co_return all;
}

Result<Retention> retention_of(const PruneArguments& a) {
  Retention retention = a.retention;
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
void print_verdict(Session& session, const Retained& decision, const char* verdict) {
  const ListEntry& backup = decision.backup;
  if (wants_json(session)) {
    const nlohmann::ordered_json json{{"key", backup.key},
                                      {"modified", format_time(backup.modified)},
                                      {"size", backup.size},
                                      {"verdict", verdict},
                                      {"reasons", decision.reasons}};
    session.output().line(
        json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace));
    return;
  }
  const std::string reasons =
      decision.reasons.empty() ? "" : fmt::format("  ({})", fmt::join(decision.reasons, ", "));
  session.output().line(fmt::format("{}  {}  {}{}", verdict, format_time(backup.modified),
                                    escape_key(backup.key), reasons));
}

Task<int> run_prune(Session& session, const PruneArguments& a) {
  GODWIT_CO_TRY(const Retention retention, retention_of(a));
  GODWIT_CO_TRY(const transfer::Filter filter, filter_of(a));
  GODWIT_CO_CHECK(check_consent(a.yes, a.dry_run, "prune removes old backups in " + a.location));
  GODWIT_CO_TRY(const std::unique_ptr<Backups> backups, co_await open(session, a));
  GODWIT_CO_TRY(std::vector<ListEntry> all, co_await find(session, *backups, filter));
  int exit_code = kDone;
  for (const Retained& decision : transfer::apply(retention, std::move(all))) {
    if (!decision.reasons.empty() || a.dry_run) {
      print_verdict(session, decision, decision.reasons.empty() ? "would_delete" : "keep");
      continue;
    }
    const Result<void> removed = co_await backups->remove(decision.backup.key);
    if (removed) {
      print_verdict(session, decision, "deleted");
    } else {
      session.output().error(removed.error());
      exit_code = kPartial;
    }
  }
  co_return exit_code;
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

}  // namespace

void add_prune_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<PruneArguments>();
  CLI::App& command = add_service_command(
      app, chosen, a, "prune", "remove old backups according to retention rules", &run_prune);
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
the time of the copy, so prune the original.

Exit codes: 3 if some backups could not be removed.

Examples:
  godwit prune s3://b/db --keep-within 7d --keep-daily 30 --keep-monthly 12 --dry-run
  godwit prune s3://b/all --include 'orders-*' --keep-daily 30 --yes
  godwit prune db --group backups --keep-daily 7 --keep-yearly 10 --yes)");
}

}  // namespace godwit::cli
