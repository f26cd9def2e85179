#include <fmt/format.h>

#include <memory>
#include <tuple>

#include "base/text.h"
#include "cli/common/standard_streams.h"
#include "cli/group_store.h"
#include "cli/progress_line.h"
#include "cli/service_command.h"
#include "transfer/content_type.h"
#include "transfer/copy.h"
#include "transfer/incoming.h"
#include "transfer/jobs.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

using namespace transfer;

/// Raw options of the commands that copy or compare trees. The `parse_*` functions validate them.
struct SyncArguments {
  ServiceOptions service;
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
  std::string content_type;
  std::vector<std::string> metadata;
  std::size_t transfers = 0;
  std::size_t listers = 8;
  std::uint64_t max_delete = std::numeric_limits<std::uint64_t>::max();
  bool remove_extra = false;
  bool allow_empty_source = false;
  bool dry_run = false;
  bool recursive = false;
  bool repair = false;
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

/// Rejects the options that the places of the source and the target make meaningless.
Result<void> check_places_of(Session& session, const SyncArguments& a) {
  if (!group_location(session, a.service, a.target))
    return check_api_options(session, a.service, a.source);
  return session.only_for("a target outside a group", "--part-size --multipart-threshold");
}

struct FoundObject {
  OpenObject object;
  ObjectInfo info;
};

/// Returns the source if it is an object, or nullopt if the source is a tree or does not exist.
Task<std::optional<FoundObject>> find_object(Session& session, const SyncArguments& a) {
  Result<OpenObject> from = open_object(session, a.service, a.source);
  // Opening the source as a tree reports the error, unless the source is a whole bucket or group.
  if (!from || from->key.ends_with('/')) co_return std::nullopt;
  Result<ObjectInfo> info = co_await from->store->head(session.context(), from->key);
  if (!info && info.error().code() == Code::not_found) co_return std::nullopt;
  FoundObject found{.object = *std::move(from)};
  GODWIT_CO_TRY(found.info, std::move(info));
  co_return found;
}

/// Rejects a copy between a group and one of its own stores, which could delete its source.
Result<void> check_sides_apart(Session& session, const SyncArguments& a, const StorePair& stores) {
  GODWIT_CHECK(check_outside_group(session, a.service, a.source, stores.target));
  return check_outside_group(session, a.service, a.target, stores.source);
}

Task<int> run_sync(Session& session, const SyncArguments& a) {
  GODWIT_CO_CHECK(check_places_of(session, a));
  GODWIT_CO_TRY(const auto source, open_folder(session, a.service, a.source, Role::source));
  GODWIT_CO_TRY(const auto target, open_folder(session, a.service, a.target, Role::target));
  GODWIT_CO_CHECK(check_sides_apart(session, a, {*source, *target}));
  GODWIT_CO_TRY(const SyncOptions options, parse_sync(session, a));
  GODWIT_CO_CHECK(co_await check_bucket_exists(session, a.service, a.target));
  Task<SyncSummary> task =
      transfer::sync(session.context(), *source, *target, options, session.output());
  GODWIT_CO_TRY(const SyncSummary summary, co_await with_progress(session, std::move(task)));
  if (summary.progress.total == 0)
    GODWIT_CO_CHECK(co_await check_not_an_object(session, a.service, a.source));
  session.output().summary(summary, session.traffic(), options.run);
  co_return exit_code_of_sync(summary);
}

/// Opens the target of a single object. In a folder, the object gets the name `name`.
Task<OpenObject> open_destination(Session& session, const SyncArguments& a, std::string name) {
  if (const auto to = group_location(session, a.service, a.target)) {
    GODWIT_CO_CHECK(co_await check_bucket_exists(session, a.service, a.target));
    GODWIT_CO_TRY(auto store, open_group(session, a.service, to->group, ""));
    OpenObject object{std::move(store), to->key};
    bool names_folder = to->key == to->folder();
    // Users write a bucket without a slash.
    if (!names_folder && !to->key.contains('/')) names_folder = co_await is_folder(session, object);
    if (names_folder) object.key = to->folder() + name;
    co_return object;
  }
  GODWIT_CO_TRY(const Location to, session.locate_destination(a.target, name));
  GODWIT_CO_TRY(auto store, session.open(to.spec, Role::target));
  co_return OpenObject{std::move(store), to.key};
}

Result<Metadata> parse_metadata(const SyncArguments& a) {
  Metadata metadata{.content_type = a.content_type};
  for (const std::string& item : a.metadata) {
    const std::size_t equals = item.find('=');
    if (equals == std::string::npos || equals == 0) {
      return usage_error(fmt::format("'{}' is not valid metadata", item),
                         "write --metadata NAME=VALUE");
    }
    metadata.user[lower(item.substr(0, equals))] = item.substr(equals + 1);
  }
  return metadata;
}

/// Standard input, read on the blocking pool.
class InputBody final : public Body {
 public:
  explicit InputBody(Session& session) : session_(session) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    auto work = [&in = session_.streams().in, into]() -> Result<std::size_t> {
      in.read(reinterpret_cast<char*>(into.data()), static_cast<std::streamsize>(into.size()));
      GODWIT_CHECK(check_stream(in, "standard input"));
      return static_cast<std::size_t>(in.gcount());
    };
    co_return co_await run_blocking(session_.world(), std::move(work));
  }

 private:
  Session& session_;
};

Task<int> copy_input(Session& session, const SyncArguments& a) {
  PutOptions options;
  GODWIT_CO_TRY(options.metadata, parse_metadata(a));
  GODWIT_CO_TRY(const OpenObject to, co_await open_destination(session, a, "stdin"));
  if (a.content_type.empty() && !to.store->capabilities().keeps_modified)
    options.metadata.content_type = content_type_of(to.key);
  InputBody input(session);
  if (group_location(session, a.service, a.target)) {
    const Upload upload{&input, http::kUnknownSize};
    GODWIT_CO_CHECK(co_await to.store->put(session.context(), to.key, upload, options));
    co_return kDone;
  }
  const Incoming incoming{.body = &input, .size = {}};
  GODWIT_CO_TRY(PrefetchedBody body, co_await prefetch_body(incoming));
  GODWIT_CO_CHECK(co_await put_body(session.context(), *to.store, to.key, body, options));
  co_return kDone;
}

/// The copy of one object, which is retried like each copy of a `sync`.
class SingleCopy final : public Work {
 public:
  SingleCopy(Session& session, Copier& copier, const std::string& key, SyncSummary& summary)
      : session_(session), copier_(copier), key_(key), summary_(summary) {}

  Task<void> copy(ListEntry source, const TransferOptions& options, Slots& slots) {
    Jobs jobs(session_.context(), options, slots, *this);
    jobs.push({.source = std::move(source)});
    co_await jobs.join();
    if (jobs.dropped()) GODWIT_CO_CHECK(session_.context().check());
    co_return result_ ? Result<void>() : fail(result_.error());
  }

 private:
  Task<Bytes> run(const Job& job) override {
    co_return result_ = co_await copier_.copy(session_.context(), job.source, key_);
  }
  void retrying(const Job& /*job*/, const Error& error) override {
    ++summary_.progress.retries;
    session_.output().on_event({.kind = EventKind::retried, .key = key_, .error = &error});
  }
  void gave_up(const Job& /*job*/, const Error& /*error*/) override {}

  Session& session_;
  Copier& copier_;
  const std::string& key_;
  SyncSummary& summary_;
  Result<Bytes> result_ = fail(Code::cancelled, "the copy has not begun");  ///< of the last attempt
};

Task<int> copy_object(Session& session, const SyncArguments& a, const FoundObject& from) {
  const std::string& key = from.object.key;
  GODWIT_CO_TRY(const Metadata given, parse_metadata(a));
  GODWIT_CO_TRY(const OpenObject to, co_await open_destination(session, a, base_name(key)));
  GODWIT_CO_TRY(const TransferOptions options, parse_transfer(session, a));
  const MonoTime start = session.world().mono_now();
  SyncSummary summary;
  summary.progress.total = summary.progress.replicated = 1;
  if (!a.dry_run) {
    Slots slots(session.world(), options.transfers);
    const StorePair stores{*from.object.store, *to.store};
    ContentTypes types(stores);
    const Annotate annotate = [&](const ObjectInfo& source, PutOptions& copy) {
      if (!given.content_type.empty()) copy.metadata.content_type = given.content_type;
      if (!given.user.empty()) copy.metadata.user = given.user;
      if (types.annotate() == nullptr) return;
      // Each call only fills in a missing type, so the target's name takes precedence.
      (*types.annotate())(ObjectInfo{.key = to.key}, copy);
      (*types.annotate())(source, copy);
    };
    const bool annotates =
        types.annotate() != nullptr || !a.content_type.empty() || !a.metadata.empty();
    const CopyResources resources{session.world(), slots, summary.progress, session.output(),
                                  annotates ? &annotate : nullptr};
    Copier copier(stores, options, resources);
    const ListEntry entry{key, from.info.size, from.info.etag, from.info.modified, false};
    if (a.content_type.empty()) co_await types.keep(session.context(), to.key, to.key);
    SingleCopy single(session, copier, to.key, summary);
    GODWIT_CO_CHECK(co_await single.copy(entry, options, slots));
  }
  const EventKind done = a.dry_run ? EventKind::would_copy : EventKind::copied;
  session.output().on_event({.kind = done, .key = to.key, .bytes = from.info.size, .message = {}});
  summary.elapsed = session.world().mono_now() - start;
  session.output().summary(summary, session.traffic(), a.dry_run ? Run::dry : Run::real);
  co_return kDone;
}

Task<int> copy_folder(Session& session, const SyncArguments& a) {
  StoreSpec spec;
  if (const auto in_group = group_location(session, a.service, a.source)) {
    spec.prefix = in_group->key;
  } else {
    GODWIT_CO_TRY(const Location from, session.locate(a.source, LocationKind::tree));
    spec = from.spec;
  }
  // A prefix without keys is probably a typo. An empty directory, bucket or group is not.
  bool exists = spec.prefix.empty();
  if (spec.scheme == "file") {
    const Result<FileStat> found = session.world().disk().stat(spec.prefix);
    exists = found || found.error().code() != Code::not_found;
  } else if (!exists) {
    GODWIT_CO_TRY(const auto store, open_folder(session, a.service, a.source, Role::source));
    const ListOptions one{.page_size = 1};
    const std::unique_ptr<Listing> listing = store->list(one);
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(session.context()));
    exists = !page.empty();
  }
  if (!exists) {
    co_return fail(Error(Code::not_found, fmt::format("'{}': no such object or folder", a.source))
                       .with_hint("`godwit ls` lists the existing keys"));
  }
  GODWIT_CO_CHECK(session.only_for("a single object", "--content-type --metadata"));
  co_return co_await run_sync(session, a);
}

/// Removes the directory `path` with its contents, as far as possible.
void remove_tree(Disk& disk, const std::string& path) {
  for (const DirectoryEntry& entry : disk.list(path).value_or(std::vector<DirectoryEntry>())) {
    const std::string inner = fmt::format("{}/{}", path, entry.name);
    if (entry.type == FileType::directory) {
      remove_tree(disk, inner);
    } else {
      std::ignore = disk.remove_file(inner);
    }
  }
  std::ignore = disk.remove_directory(path);
}

/// Runs `copy`, which writes to `to`. If the user gave the target as a plain path, then removes the
/// folder `.godwit` in which the file store stages files. Keeps what an interrupted copy needs to
/// resume, what other processes are writing, and the folder of a group's store.
Task<int> copy_tidily(Session& session, const SyncArguments& a, Result<Location> to,
                      Task<int> copy) {
  const bool is_path = to && to->spec.scheme == "file" && !is_store_url(a.target) &&
                       !session.config().remotes.contains(a.target.substr(0, a.target.find(':')));
  if (!is_path || a.dry_run) co_return co_await std::move(copy);
  Disk& disk = session.world().disk();
  const std::string own = to->spec.prefix + "/.godwit";
  // Without extended attributes, the store keeps metadata in files, which a download does not need.
  const bool drops_metadata =
      !to->key.empty() && !disk.stat(own) && a.content_type.empty() && a.metadata.empty();
  Result<int> exit_code = co_await std::move(copy);
  if (disk.stat(own + "/group")) co_return exit_code;
  if (drops_metadata) {
    remove_tree(disk, own + "/meta");
    remove_tree(disk, own + "/attributes");
  }
  for (const char* folder : {"/tmp", "/uploads", "/unflushed", ""})
    std::ignore = disk.remove_directory(own + folder);  // fails unless the folder is empty
  co_return exit_code;
}

Task<int> run_cp(Session& session, const SyncArguments& a) {
  constexpr std::string_view kFolderOptions =
      "--compare --size-only --checksum --include --exclude --filter-from --min-size --max-size "
      "--min-age --max-age --listers --order";
  GODWIT_CO_CHECK(check_places_of(session, a));
  if (a.source == "-" || a.target == "-") {
    if (a.source == a.target)
      co_return usage_error("SOURCE and TARGET are both '-'", "name an object");
    GODWIT_CO_CHECK(session.only_for("a folder", kFolderOptions));
    GODWIT_CO_CHECK(session.only_for("a copy without '-'",
                                     "--recursive --dry-run --transfers --bandwidth --part-size "
                                     "--multipart-threshold --state-dir"));
  }
  if (a.target == "-") {
    GODWIT_CO_CHECK(session.only_for("a stored object", "--content-type --metadata"));
    GODWIT_CO_TRY(const OpenObject object, open_object(session, a.service, a.source));
    co_return co_await print_object(session, object);
  }
  // Only the directory of this location matters, so any name will do.
  const Result<Location> file = session.locate_destination(a.target, "name");
  if (a.source == "-") co_return co_await copy_tidily(session, a, file, copy_input(session, a));
  GODWIT_CO_TRY(std::optional<FoundObject> found, co_await find_object(session, a));
  if (found && a.recursive) {
    const bool has_keys = co_await is_folder(session, found->object);
    if (has_keys) found.reset();
  }
  if (!found) {
    const Result<Location> folder = session.locate(a.target, LocationKind::tree);
    co_return co_await copy_tidily(session, a, folder, copy_folder(session, a));
  }
  GODWIT_CO_CHECK(session.only_for("a folder", kFolderOptions));
  co_return co_await copy_tidily(session, a, file, copy_object(session, a, *found));
}

Task<int> run_verify(Session& session, const SyncArguments& a) {
  if (!a.repair) GODWIT_CO_CHECK(session.only_for("--repair", "--delete --max-delete --dry-run"));
  GODWIT_CO_CHECK(check_places_of(session, a));
  GODWIT_CO_TRY(const auto source, open_folder(session, a.service, a.source, Role::source));
  GODWIT_CO_TRY(const auto target, open_folder(session, a.service, a.target, Role::target));
  GODWIT_CO_TRY(const transfer::RepairOptions options, parse_repair(session, a));
  if (!a.repair) {
    Task<VerifySummary> task =
        transfer::verify(session.context(), *source, *target, options.verify, session.output());
    GODWIT_CO_TRY(const VerifySummary found, co_await with_progress(session, std::move(task)));
    if (found.total == 0)
      GODWIT_CO_CHECK(co_await check_not_an_object(session, a.service, a.source));
    session.output().summary(found, session.traffic());
    co_return exit_code_of_verify(found);
  }
  GODWIT_CO_CHECK(check_sides_apart(session, a, {*source, *target}));
  GODWIT_CO_CHECK(co_await check_bucket_exists(session, a.service, a.target));
  Task<RepairSummary> task =
      transfer::repair(session.context(), *source, *target, options, session.output());
  GODWIT_CO_TRY(const RepairSummary summary, co_await with_progress(session, std::move(task)));
  if (summary.found.total == 0)
    GODWIT_CO_CHECK(co_await check_not_an_object(session, a.service, a.source));
  session.output().summary(summary, session.traffic(), options.run);
  if (summary.found.interrupted) co_return kInterrupted;
  const bool partial = summary.found.listing_error || summary.delete_refused ||
                       summary.progress.failed + summary.progress.delete_failed > 0;
  if (partial) co_return kPartial;
  co_return summary.found.unproven > 0 ? kUnproven : kDone;
}

void add_sync(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command = add_service_command(
      app, chosen, a, "sync", "copy new and changed objects from source to target", run_sync);
  command.footer(
      "\nExamples:\n  godwit sync s3://a /backup/a\n  godwit sync /srv/photos main:photos\n"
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

void add_cp(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command = add_service_command(app, chosen, a, "cp",
                                          "upload, download or copy an object or a folder", run_cp);
  command.footer(R"(
An object keeps its name if TARGET ends in '/', or is an existing directory or a group's bucket.
A folder's new and changed objects are copied into TARGET, and nothing is deleted. The comparison
and filter options, --listers and --order apply only to a folder.

Examples:
  godwit cp cat.jpg main:photos/
  godwit cp main:photos/cat.jpg .
  godwit cp s3://a/x.iso s3://b/x.iso
  godwit cp -r /etc s3://b/etc
  tar c /etc | godwit cp - s3://b/etc.tar
  godwit cp s3://b/etc.tar - | tar t)");
  command.add_option("SOURCE", a->source, "object or folder; '-' is standard input")->required();
  command.add_option("TARGET", a->target, "object or folder; '-' is standard output")->required();
  command.add_flag("-r,--recursive", a->recursive,
                   "copy the folder SOURCE even if an object has the same name");
  command.add_option("--content-type", a->content_type,
                     "content type of an object (default: the source's, or from the extension)");
  command
      .add_option("--metadata", a->metadata,
                  "user metadata of an object as NAME=VALUE; may be repeated")
      ->allow_extra_args(false);
  add_compare(command, *a);
  add_filters(command, *a);
  add_transfer_options(command, *a);
  add_dry_run(command, *a);
}

void add_verify(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SyncArguments>();
  CLI::App& command = add_service_command(
      app, chosen, a, "verify", "compare two locations, and report or repair the differences",
      run_verify);
  command.footer(R"(
--delete, --max-delete and --dry-run need --repair. To compare the stores of a group with each
other, use `godwit jobs verify`.

Examples:
  godwit verify s3://a s3://b
  godwit verify --level content /srv/photos main:photos
  godwit verify --repair --level checksum /srv/data s3://b/data)");
  add_pair(command, *a);
  command
      .add_option("--level", a->level,
                  "what to compare: listing (only the stores' listings), checksum (also each "
                  "object's checksum and metadata) or content (every byte)")
      ->check(CLI::IsMember({"listing", "checksum", "content"}))
      ->capture_default_str();
  command.add_flag("--repair", a->repair, "also copy the missing and different objects");
  add_deletion(command, *a);
  add_dry_run(command, *a);
  add_filters(command, *a);
  add_transfer_options(command, *a);
}

}  // namespace

void add_sync_commands(CLI::App& app, ChosenCommand& chosen) {
  add_cp(app, chosen);
  add_sync(app, chosen);
  add_verify(app, chosen);
}

}  // namespace godwit::cli
