#include <fmt/format.h>

#include <memory>

#include "cli/app.h"
#include "cli/common/command.h"
#include "cli/progress_line.h"
#include "transfer/content_type.h"
#include "transfer/copy.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

using namespace transfer;

/// Raw options of the commands that copy or compare trees. The `parse_*` functions validate them.
struct SyncArguments {
  std::string source;
  std::string target;
  std::vector<std::pair<FilterAction, std::string>> rules;
  std::string filter_from;
  std::string min_size, max_size, min_age, max_age;
  std::string bandwidth, part_size, multipart_threshold;
  std::string compare = "auto";
  std::string order = "listed";
  std::string level = "listing";
  std::string state_directory;
  std::string older_than = "24h";
  std::size_t transfers = 0;
  std::size_t listers = 8;
  std::uint64_t max_delete = std::numeric_limits<std::uint64_t>::max();
  bool remove_extra = false;
  bool allow_empty_source = false;
  bool dry_run = false;
};

void add_pair(CLI::App& command, SyncArguments& a) {
  command.add_option("SOURCE", a.source, "location to read from")->required();
  command.add_option("TARGET", a.target, "location to write to or compare with")->required();
}

void add_transfer_options(CLI::App& command, SyncArguments& a) {
  command.add_option("--transfers", a.transfers,
                     "number of concurrent transfers (default: adaptive)");
  command.add_option("--listers", a.listers, "number of key ranges listed concurrently")
      ->check(CLI::Range(1, 64))
      ->capture_default_str();
  command.add_option("--bandwidth", a.bandwidth,
                     "maximum bytes per second, such as '10MiB', or a schedule of limits in UTC: "
                     "'08:00,1MiB 19:00,off'");
  command
      .add_option("--order", a.order,
                  "which of the next 10,000 queued objects to copy first: listed (in listing "
                  "order), smallest, largest, oldest or newest")
      ->check(CLI::IsMember({"listed", "smallest", "largest", "oldest", "newest"}))
      ->capture_default_str();
  command.add_option("--part-size", a.part_size,
                     "size of each part of a multipart upload (default: 16MiB); an object that was "
                     "uploaded to the source in parts keeps its part size where possible");
  command.add_option(
      "--multipart-threshold", a.multipart_threshold,
      "upload larger objects in parts, so that an interrupted copy can resume (default: 64MiB)");
  command.add_option(
      "--state-dir", a.state_directory,
      "directory for checkpoints and locks (default: ~/.local/state/godwit, if writable)");
}

void add_filters(CLI::App& command, SyncArguments& a) {
  const auto rule = [&command, &a](const char* name, FilterAction action, const char* help) {
    command
        .add_option_function<std::vector<std::string>>(
            name,
            [&a, action](const std::vector<std::string>& patterns) {
              for (const std::string& pattern : patterns) a.rules.emplace_back(action, pattern);
            },
            help)
        ->trigger_on_parse()
        ->expected(1)
        ->take_all();
  };
  rule("--include", FilterAction::include,
       "include keys that match this glob; the first matching rule applies");
  rule("--exclude", FilterAction::exclude, "exclude keys that match this glob");
  command.add_option("--filter-from", a.filter_from,
                     "file of '+ GLOB' and '- GLOB' rules, applied after the command-line rules");
  command.add_option("--min-size", a.min_size, "skip objects smaller than this size");
  command.add_option("--max-size", a.max_size, "skip objects larger than this size");
  command.add_option("--min-age", a.min_age, "skip objects newer than this age, such as 10m");
  command.add_option("--max-age", a.max_age, "skip objects older than this age");
}

void add_compare(CLI::App& command, SyncArguments& a) {
  command
      .add_option("--compare", a.compare,
                  "how to detect a changed object: auto (by ETag if the ETags are comparable, "
                  "otherwise by time), size, time or checksum")
      ->check(CLI::IsMember({"auto", "size", "time", "checksum"}))
      ->capture_default_str();
  command.add_flag_callback("--size-only", [&a] { a.compare = "size"; }, "same as --compare size");
  command.add_flag_callback(
      "--checksum", [&a] { a.compare = "checksum"; }, "same as --compare checksum");
}

void add_deletion(CLI::App& command, SyncArguments& a) {
  command.add_flag("--delete", a.remove_extra,
                   "after copying, delete objects that only the target has");
  command
      .add_option("--max-delete", a.max_delete,
                  "delete nothing if more objects than this would be deleted")
      ->check(non_negative());
}

void add_dry_run(CLI::App& command, SyncArguments& a) {
  command.add_flag("-n,--dry-run", a.dry_run, "print the actions without executing them");
}

template <class T>
Result<void> parse_into(const std::string& text, const char* option, std::optional<T>& into,
                        Result<T> (*parse)(std::string_view)) {
  if (text.empty()) return {};
  Result<T> value = parse(text);
  if (!value) return fail(std::move(value).error().with_context(option));
  into = *value;
  return {};
}

Result<void> read_rules(World& world, const std::string& path, Filter& filter) {
  if (path.empty()) return {};
  GODWIT_TRY(const std::string text, read_file(world.disk(), path, kMiB));
  Result<std::vector<FilterRule>> rules = parse_rules(text);
  if (!rules) return fail(std::move(rules).error().with_context(path));
  std::ranges::move(*rules, std::back_inserter(filter.rules));
  return {};
}

Result<Filter> parse_filter(Session& session, const SyncArguments& a) {
  Filter filter;
  for (const auto& [action, pattern] : a.rules) {
    GODWIT_TRY(Glob glob, Glob::parse(pattern));
    filter.rules.push_back({action, std::move(glob)});
  }
  GODWIT_CHECK(read_rules(session.world(), a.filter_from, filter));
  GODWIT_CHECK(parse_into(a.min_size, "--min-size", filter.min_size, &parse_bytes));
  GODWIT_CHECK(parse_into(a.max_size, "--max-size", filter.max_size, &parse_bytes));
  GODWIT_CHECK(parse_into(a.min_age, "--min-age", filter.min_age, &parse_duration));
  GODWIT_CHECK(parse_into(a.max_age, "--max-age", filter.max_age, &parse_duration));
  return filter;
}

Result<TransferOptions> parse_transfer(Session& session, const SyncArguments& a) {
  TransferOptions options;
  if (a.transfers > 0) options.transfers = a.transfers;
  options.listers = a.listers;
  if (!a.bandwidth.empty()) {
    GODWIT_TRY(options.bandwidth, BandwidthTimetable::parse(a.bandwidth));
  }
  std::optional<Bytes> part_size;
  std::optional<Bytes> threshold;
  GODWIT_CHECK(parse_into(a.part_size, "--part-size", part_size, &parse_bytes));
  GODWIT_CHECK(parse_into(a.multipart_threshold, "--multipart-threshold", threshold, &parse_bytes));
  if (part_size && *part_size == 0)
    return fail(Code::invalid_argument, "--part-size must not be 0");
  options.part_size = part_size.value_or(options.part_size);
  options.multipart_threshold = threshold.value_or(options.multipart_threshold);
  const std::map<std::string, Order> orders = {{"listed", Order::listed},
                                               {"smallest", Order::smallest_first},
                                               {"largest", Order::largest_first},
                                               {"oldest", Order::oldest_first},
                                               {"newest", Order::newest_first}};
  options.order = orders.at(a.order);
  options.state_directory = a.state_directory.empty() ? session.default_state_directory()
                                                      : session.absolute(a.state_directory);
  return options;
}

Result<SyncOptions> parse_sync(Session& session, const SyncArguments& a) {
  SyncOptions options;
  GODWIT_TRY(options.transfer, parse_transfer(session, a));
  GODWIT_TRY(options.filter, parse_filter(session, a));
  const std::map<std::string, Compare> modes = {{"auto", Compare::automatic},
                                                {"size", Compare::size_only},
                                                {"time", Compare::time},
                                                {"checksum", Compare::checksum}};
  options.compare = modes.at(a.compare);
  options.extra = a.remove_extra ? Extra::remove : Extra::keep;
  options.max_delete = a.max_delete;
  options.empty_source = a.allow_empty_source ? EmptySource::accept : EmptySource::refuse;
  options.run = a.dry_run ? Run::dry : Run::real;
  return options;
}

Result<transfer::RepairOptions> parse_repair(Session& session, const SyncArguments& a) {
  transfer::RepairOptions options;
  GODWIT_TRY(options.verify.transfer, parse_transfer(session, a));
  GODWIT_TRY(options.verify.filter, parse_filter(session, a));
  const std::map<std::string, VerifyLevel> levels = {{"listing", VerifyLevel::listing},
                                                     {"checksum", VerifyLevel::checksum},
                                                     {"content", VerifyLevel::content}};
  options.verify.level = levels.at(a.level);
  options.extra = a.remove_extra ? Extra::remove : Extra::keep;
  options.max_delete = a.max_delete;
  options.run = a.dry_run ? Run::dry : Run::real;
  return options;
}

/// Runs `task`, with a progress line if enabled.
template <class T>
Task<T> with_progress(Session& session, Task<T> task) {
  if (!session.wants_progress()) co_return co_await std::move(task);
  const std::size_t width = std::max<std::size_t>(session.streams().terminal_width, 20);
  ProgressLine line(session.world(), session.output(), session.streams().err, width);
  line.start();
  Result<T> result = co_await std::move(task);
  co_await line.stop();
  co_return result;
}

int exit_code_of_sync(const SyncSummary& summary) {
  if (summary.interrupted) return kInterrupted;
  // Nothing was listed, so the store is unreachable or does not exist.
  if (summary.listing_error && summary.progress.total == 0) return kFatal;
  const bool partial = summary.listing_error || summary.delete_refused ||
                       summary.progress.failed + summary.progress.delete_failed > 0;
  return partial ? kPartial : kDone;
}

int exit_code_of_verify(const VerifySummary& found) {
  if (found.interrupted) return kInterrupted;
  if (found.listing_error) return found.total == 0 ? kFatal : kPartial;
  if (!found.clean()) return kDifferences;
  return found.unproven > 0 ? kUnproven : kDone;
}

struct FoundObject {
  std::unique_ptr<Store> store;
  ObjectInfo info;
};

/// Returns the object at a location, or nullopt if the location is a tree or does not exist.
Task<std::optional<FoundObject>> find_object(Session& session, const std::string& text) {
  const Result<Location> from = session.locate(text, LocationKind::object);
  if (!from || from->key.ends_with('/')) co_return std::nullopt;
  FoundObject found;
  GODWIT_CO_TRY(found.store, session.open(from->spec, Role::source));
  Result<ObjectInfo> info = co_await found.store->head(session.context(), from->key);
  if (!info && info.error().code() == Code::not_found) co_return std::nullopt;
  GODWIT_CO_TRY(found.info, std::move(info));
  co_return found;
}

Task<int> run_sync(Session& session, const SyncArguments& a) {
  GODWIT_CO_TRY(const auto source, session.open_tree(a.source, Role::source));
  GODWIT_CO_TRY(const auto target, session.open_tree(a.target, Role::target));
  GODWIT_CO_TRY(const SyncOptions options, parse_sync(session, a));
  Task<SyncSummary> task =
      transfer::sync(session.context(), *source, *target, options, session.output());
  GODWIT_CO_TRY(const SyncSummary summary, co_await with_progress(session, std::move(task)));
  if (summary.progress.total == 0) {
    const auto object = co_await find_object(session, a.source);
    if (object && *object) {
      co_return usage_error(fmt::format("'{}' is an object, not a folder", a.source),
                            "use godwit copy for a single object");
    }
  }
  session.output().summary(summary, session.traffic(), options.run);
  co_return exit_code_of_sync(summary);
}

Task<SyncSummary> copy_object(Session& session, const SyncArguments& a, const FoundObject& from) {
  const std::string& key = from.info.key;
  GODWIT_CO_TRY(const Location to, session.locate_destination(a.target, base_name(key)));
  GODWIT_CO_TRY(const std::unique_ptr<Store> target, session.open(to.spec, Role::target));
  GODWIT_CO_TRY(const TransferOptions options, parse_transfer(session, a));
  const MonoTime start = session.world().mono_now();
  SyncSummary summary;
  summary.progress.total = summary.progress.replicated = 1;
  if (!a.dry_run) {
    Slots slots(session.world(), options.transfers);
    const StorePair stores{*from.store, *target};
    ContentTypes types(stores);
    const CopyResources resources{session.world(), slots, summary.progress, session.output(),
                                  types.annotate()};
    Copier copier(stores, options, resources);
    const ListEntry entry{key, from.info.size, from.info.etag, from.info.modified, false};
    co_await types.keep(session.context(), key, to.key);
    GODWIT_CO_CHECK(co_await copier.copy(session.context(), entry, to.key));
  }
  const EventKind done = a.dry_run ? EventKind::would_copy : EventKind::copied;
  session.output().on_event({.kind = done, .key = to.key, .bytes = from.info.size, .message = {}});
  summary.elapsed = session.world().mono_now() - start;
  co_return summary;
}

/// Rejects a prefix without keys, which is probably a typo. A missing directory is reported later,
/// by the listing.
Task<void> check_tree(Session& session, const std::string& text) {
  GODWIT_CO_TRY(const Location from, session.locate(text, LocationKind::tree));
  if (from.spec.scheme == "file" || from.spec.prefix.empty()) co_return Result<void>();
  GODWIT_CO_TRY(const std::unique_ptr<Store> store, session.open(from.spec, Role::source));
  ListOptions one;
  one.page_size = 1;
  const std::unique_ptr<Listing> listing = store->list(one);
  GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(session.context()));
  if (!page.empty()) co_return Result<void>();
  co_return fail(Error(Code::not_found, fmt::format("'{}': no such object or folder", text))
                     .with_hint("`godwit ls` lists the existing keys"));
}

/// Copies one object or a tree. Never deletes.
Task<int> run_copy(Session& session, const SyncArguments& a) {
  GODWIT_CO_TRY(const std::optional<FoundObject> object, co_await find_object(session, a.source));
  if (!object) {
    GODWIT_CO_CHECK(co_await check_tree(session, a.source));
    co_return co_await run_sync(session, a);
  }
  GODWIT_CO_TRY(const SyncSummary summary, co_await copy_object(session, a, *object));
  session.output().summary(summary, session.traffic(), a.dry_run ? Run::dry : Run::real);
  co_return kDone;
}

Task<int> run_verify(Session& session, const SyncArguments& a) {
  GODWIT_CO_TRY(const auto source, session.open_tree(a.source, Role::source));
  GODWIT_CO_TRY(const auto target, session.open_tree(a.target, Role::target));
  GODWIT_CO_TRY(const transfer::RepairOptions options, parse_repair(session, a));
  Task<VerifySummary> task =
      transfer::verify(session.context(), *source, *target, options.verify, session.output());
  GODWIT_CO_TRY(const VerifySummary found, co_await with_progress(session, std::move(task)));
  session.output().summary(found, session.traffic());
  co_return exit_code_of_verify(found);
}

Task<int> run_repair(Session& session, const SyncArguments& a) {
  GODWIT_CO_TRY(const auto source, session.open_tree(a.source, Role::source));
  GODWIT_CO_TRY(const auto target, session.open_tree(a.target, Role::target));
  GODWIT_CO_TRY(const transfer::RepairOptions options, parse_repair(session, a));
  Task<RepairSummary> task =
      transfer::repair(session.context(), *source, *target, options, session.output());
  GODWIT_CO_TRY(const RepairSummary summary, co_await with_progress(session, std::move(task)));
  session.output().summary(summary, session.traffic(), options.run);
  if (summary.found.interrupted) co_return kInterrupted;
  const bool partial = summary.found.listing_error || summary.delete_refused ||
                       summary.progress.failed + summary.progress.delete_failed > 0;
  if (partial) co_return kPartial;
  co_return summary.found.unproven > 0 ? kUnproven : kDone;
}

Task<int> run_gc(Session& session, const SyncArguments& a) {
  GODWIT_CO_TRY(const Location location, session.locate(a.source, LocationKind::tree));
  GODWIT_CO_TRY(const std::unique_ptr<Store> store, session.open(location.spec, Role::source));
  GODWIT_CO_TRY(const Duration age, parse_duration(a.older_than));
  const Run run = a.dry_run ? Run::dry : Run::real;
  const std::string prefix;  // the store is already opened at the location's prefix
  GODWIT_CO_TRY(const GcSummary summary,
                co_await gc(session.context(), *store, prefix, age, run, session.output()));
  session.output().summary(summary, run);
  co_return summary.failed > 0 ? kPartial : kDone;
}

void add_sync(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command = add_command(app, chosen, a, "sync",
                                  "copy new and changed objects from source to target", run_sync);
  command.footer(
      "\nExamples:\n  godwit sync s3://a /backup/a\n"
      "  godwit sync --delete --max-delete 100 -n /srv/data s3://b/data\n"
      "  godwit sync --exclude '*.tmp' --bandwidth '08:00,5MiB 19:00,off' a: b:");
  add_pair(command, *a);
  add_compare(command, *a);
  add_filters(command, *a);
  add_deletion(command, *a);
  command.add_flag("--allow-empty-source", a->allow_empty_source,
                   "with --delete: allow an empty source to empty the target");
  add_transfer_options(command, *a);
  add_dry_run(command, *a);
}

void add_copy(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command =
      add_command(app, chosen, a, "copy", "copy an object or a folder, without deleting", run_copy);
  command.footer(
      "\nIf TARGET is an existing directory or ends in '/', the object keeps its name.\n\n"
      "Examples:\n  godwit copy s3://a/x.iso s3://b/x.iso\n"
      "  godwit copy s3://a/x.iso /srv/images\n"
      "  godwit copy /etc s3://b/etc");
  add_pair(command, *a);
  add_compare(command, *a);
  add_filters(command, *a);
  add_transfer_options(command, *a);
  add_dry_run(command, *a);
}

void add_verify(CLI::App& app, ChosenCommand& chosen, const char* name, const char* help,
                Task<int> (*runner)(Session&, const SyncArguments&)) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command = add_command(app, chosen, a, name, help, runner);
  command.footer(fmt::format(
      "\nExamples:\n  godwit {0} s3://a s3://b\n  godwit {0} --level content /srv/data s3://b/data",
      name));
  add_pair(command, *a);
  command
      .add_option("--level", a->level,
                  "what to compare: listing (only the stores' listings), checksum (also each "
                  "object's checksum and metadata) or content (every byte)")
      ->check(CLI::IsMember({"listing", "checksum", "content"}))
      ->capture_default_str();
  add_filters(command, *a);
  add_transfer_options(command, *a);
  if (runner == run_repair) {
    add_deletion(command, *a);
    add_dry_run(command, *a);
  }
}

void add_gc(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command =
      add_command(app, chosen, a, "gc", "abort unfinished multipart uploads", run_gc);
  command.footer(
      "\nExamples:\n  godwit gc --older-than 7d -n s3://b\n"
      "  godwit gc sgp1:    # the store of that name in the config file");
  command.add_option("STORE", a->source, "store to clean up")->required();
  command.add_option("--older-than", a->older_than, "abort only uploads older than this age")
      ->capture_default_str();
  add_dry_run(command, *a);
}

}  // namespace

void add_sync_commands(CLI::App& app, ChosenCommand& chosen) {
  add_sync(app, chosen);
  add_copy(app, chosen);
  add_verify(app, chosen, "verify", "compare two stores and report the differences", run_verify);
  add_verify(app, chosen, "repair", "verify, then copy only the missing or different objects",
             run_repair);
  add_gc(app, chosen);
}

}  // namespace godwit::cli
