#include <fmt/format.h>

#include <memory>

#include "cli/group_store.h"
#include "cli/service_command.h"
#include "store/objects.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr std::size_t kRemoveBatch = 1000;

struct ObjectArguments {
  ServiceOptions service;
  std::string location;
  bool metadata = false;
  bool summarize = false;
  bool versions = false;
  bool long_format = false;
  bool recursive = false;
  bool yes = false;
  bool dry_run = false;
};

/// Prints one entry of a listing. `below` is the prefix that was listed.
void print_entry(Session& session, ListEntry entry, const std::string& below,
                 const ObjectArguments& a) {
  // A key like "a?region=x" would parse as URL options if pasted back. A final '?' prevents that.
  if (!wants_json(session) && needs_closing(below + entry.key)) entry.key += '?';
  session.output().entry(entry, a.long_format ? Detail::verbose : Detail::normal);
}

bool is_regular(Session& session, const std::string& path) {
  const Result<FileStat> existing = session.world().disk().stat(path);
  return existing && existing->type == FileType::regular;
}

/// Receives an entry and the prefix that was listed.
using EntryVisitor = std::function<void(ListEntry entry, const std::string& below)>;

/// Visits the entries below a location, or else the single object that the location names.
Task<void> visit_entries(Session& session, const ObjectArguments& a, Depth depth,
                         EntryVisitor visit) {
  StoreSpec spec;
  if (!group_location(session, a.service, a.location)) {
    GODWIT_CO_TRY(const Location location, session.locate(a.location, LocationKind::tree));
    spec = location.spec;
  }
  const bool is_file = spec.scheme == "file" && is_regular(session, spec.prefix);
  bool any = false;
  if (!is_file) {
    GODWIT_CO_TRY(const std::unique_ptr<Store> store,
                  open_folder(session, a.service, a.location, Role::source));
    const std::unique_ptr<Listing> listing = store->list({.depth = depth});
    // Also stop if standard output has been closed.
    while (session.streams().out) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(session.context()));
      if (page.empty()) break;
      any = true;
      for (ListEntry& entry : page) visit(std::move(entry), spec.prefix);
    }
  }
  if (any) co_return Result<void>();
  const auto object = open_object(session, a.service, a.location);
  if (!object || object->key.ends_with('/')) co_return Result<void>();
  // Ignore a failed HEAD: a user with only list permission should see an empty listing.
  if (auto info = co_await object->store->head(session.context(), object->key)) {
    info->key = base_name(info->key);
    visit(row_of(*info), "");
  }
  co_return Result<void>();
}

Task<int> print_usage(Session& session, const ObjectArguments& a) {
  std::uint64_t objects = 0;
  Bytes bytes = 0;
  if (const auto in_group = group_location(session, a.service, a.location)) {
    GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
    const std::string query = "/usage?prefix=" + url_encode(in_group->folder());
    GODWIT_CO_TRY(const auto usage, co_await client.get(group_path(in_group->group, query)));
    objects = usage.value("objects", objects);
    bytes = usage.value("bytes", bytes);
  }
  const auto count = [&](const ListEntry& entry, const std::string& /*below*/) {
    ++objects;
    bytes += entry.size;
  };
  if (objects == 0) GODWIT_CO_CHECK(co_await visit_entries(session, a, Depth::all, count));
  print_result(session, {{"objects", objects}, {"bytes", bytes}},
               fmt::format("{} in {}\n", format_bytes(bytes), counted(objects, "object")));
  co_return kDone;
}

Task<int> print_metadata(Session& session, const ObjectArguments& a) {
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.service, a.location));
  GODWIT_CO_TRY(const ObjectInfo info, co_await object.store->head(session.context(), object.key));
  session.output().info(info);
  co_return kDone;
}

/// Lists the daemon's groups as locations.
Task<int> print_groups(Session& session, const ObjectArguments& a) {
  GODWIT_CO_CHECK(session.only_for("a LOCATION", "--recursive --metadata --summarize --versions"));
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
  for (const ServiceJson& group : groups)
    print_entry(session, {.key = group.value("name", "") + ":", .is_prefix = true}, "", a);
  co_return kDone;
}

Task<int> run_ls(Session& session, const ObjectArguments& a) {
  if (a.metadata || a.versions) GODWIT_CO_CHECK(session.only_for("a folder", "--recursive"));
  if (a.metadata || a.versions || a.summarize)
    GODWIT_CO_CHECK(session.only_for("a list of keys", "--long"));
  if (a.location.empty() && a.service.group.empty()) co_return co_await print_groups(session, a);
  if (a.versions) co_return co_await list_versions(session, a.service, a.location);
  GODWIT_CO_CHECK(check_api_options(session, a.service, a.location));
  if (a.metadata) co_return co_await print_metadata(session, a);
  if (a.summarize) co_return co_await print_usage(session, a);
  const auto print = [&](ListEntry entry, const std::string& below) {
    print_entry(session, std::move(entry), below, a);
  };
  GODWIT_CO_CHECK(
      co_await visit_entries(session, a, a.recursive ? Depth::all : Depth::level, print));
  co_return kDone;
}

Task<int> run_cat(Session& session, const ObjectArguments& a) {
  GODWIT_CO_CHECK(check_api_options(session, a.service, a.location));
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.service, a.location));
  co_return co_await print_object(session, object);
}

/// Deletes `keys`, prints each failure, and returns the number of failures.
Task<std::size_t> remove_batch(Session& session, Store& store, std::vector<std::string> keys,
                               const ObjectArguments& a) {
  std::size_t failed = 0;
  const std::size_t step = store.capabilities().max_removes;
  for (std::size_t at = 0; at < keys.size(); at += step) {
    const std::span batch = std::span(keys).subspan(at, std::min(step, keys.size() - at));
    std::vector<Result<void>> outcome(batch.size());
    if (!a.dry_run) {
      GODWIT_CO_TRY(outcome, co_await store.remove(session.context(), batch));
    }
    for (std::size_t i = 0; i < batch.size(); ++i) {
      if (!outcome[i]) {
        ++failed;
        session.output().error(outcome[i].error());
      } else if (a.dry_run || session.output().detail() == Detail::verbose) {
        session.output().line((a.dry_run ? "would_delete " : "deleted ") + escape_key(batch[i]));
      }
    }
  }
  co_return failed;
}

/// Returns true if a group's `key` is the marker of a top-level folder. Such a marker stands for a
/// bucket, which `godwit bucket delete` removes.
bool is_bucket_marker(std::string_view key) {
  return key.ends_with('/') && std::ranges::count(key, '/') == 1;
}

/// Deletes the empty object named "FOLDER/" that web consoles create to represent a folder.
Task<std::size_t> remove_marker(Session& session, const ObjectArguments& a) {
  std::string marker;
  std::unique_ptr<Store> store;
  if (const auto in_group = group_location(session, a.service, a.location)) {
    marker = in_group->folder();
    if (marker.empty() || is_bucket_marker(marker)) co_return std::size_t{0};
    GODWIT_CO_TRY(store, open_group(session, a.service, in_group->group, ""));
  } else {
    GODWIT_CO_TRY(Location folder, session.locate(a.location, LocationKind::tree));
    marker = std::exchange(folder.spec.prefix, {});
    if (folder.spec.scheme == "file" || marker.empty()) co_return std::size_t{0};
    GODWIT_CO_TRY(store, session.open(folder.spec, Role::source));
  }
  const auto existing = co_await store->head(session.context(), marker);
  if (!existing && existing.error().code() == Code::not_found) co_return std::size_t{0};
  if (!existing) co_return fail(Error(existing.error()));
  std::vector<std::string> keys = {marker};
  co_return co_await remove_batch(session, *store, std::move(keys), a);
}

Task<int> run_rm_tree(Session& session, const ObjectArguments& a) {
  GODWIT_CO_CHECK(
      check_consent(a.yes, a.dry_run, "rm --recursive deletes all objects under " + a.location));
  GODWIT_CO_TRY(const std::unique_ptr<Store> store,
                open_folder(session, a.service, a.location, Role::source));
  const auto in_group = group_location(session, a.service, a.location);
  ListOptions options;
  options.page_size = kRemoveBatch;
  const std::unique_ptr<Listing> listing = store->list(options);
  std::size_t failed = 0;
  for (bool is_first = true;; is_first = false) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(session.context()));
    if (page.empty() && is_first)
      GODWIT_CO_CHECK(co_await check_not_an_object(session, a.service, a.location));
    if (page.empty()) break;
    std::vector<std::string> keys;
    for (const ListEntry& entry : page) {
      if (!in_group || !is_bucket_marker(in_group->folder() + entry.key)) keys.push_back(entry.key);
    }
    GODWIT_CO_TRY(const std::size_t failures,
                  co_await remove_batch(session, *store, std::move(keys), a));
    failed += failures;
  }
  GODWIT_CO_TRY(const std::size_t failures, co_await remove_marker(session, a));
  failed += failures;
  co_return failed > 0 ? kPartial : kDone;
}

Task<int> run_rm(Session& session, const ObjectArguments& a) {
  GODWIT_CO_CHECK(check_api_options(session, a.service, a.location));
  if (a.recursive) co_return co_await run_rm_tree(session, a);
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.service, a.location));
  // S3 reports success for deleting a missing key. Check first, to catch typos.
  const Result<ObjectInfo> info = co_await object.store->head(session.context(), object.key);
  if (!info && info.error().code() == Code::not_found) {
    const bool has_keys = co_await is_folder(session, object);
    if (has_keys)
      co_return fail(Error(info.error()).with_hint("this is a folder; use --recursive"));
  }
  if (!info) co_return fail(Error(info.error()));
  std::vector<std::string> keys = {object.key};
  GODWIT_CO_TRY(const std::size_t failed,
                co_await remove_batch(session, *object.store, std::move(keys), a));
  co_return failed > 0 ? kFatal : kDone;
}

}  // namespace

void add_object_commands(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ObjectArguments>();
  CLI::App& ls = add_service_command(
      app, chosen, a, "ls", "list keys, or print their metadata, total size or versions", run_ls);
  ls.add_option("LOCATION", a->location, "folder or object (default: list the daemon's groups)");
  ls.add_flag("-l,--long", a->long_format, "also print sizes and modification times");
  ls.add_flag("-r,--recursive", a->recursive, "list all levels below the prefix");
  auto* const metadata =
      ls.add_flag("--metadata", a->metadata, "print the size and metadata of an object");
  auto* const summarize =
      ls.add_flag("--summarize", a->summarize,
                  "print only the number and total size of all objects below LOCATION");
  ls.add_flag("--versions", a->versions, "list the versions of [GROUP:]KEY, newest first")
      ->excludes(metadata)
      ->excludes(summarize);
  metadata->excludes(summarize);
  ls.add_option("--group", a->service.group, "treat LOCATION as a key or a prefix in this group");
  ls.footer(R"(
Older versions are kept for the group's `keep_versions` period; `godwit restore` restores a version.
--versions exits with 1 if the key has no versions.

Examples:
  godwit ls
  godwit ls -l main:photos
  godwit ls -r --json /srv/data
  godwit ls --summarize s3://b/logs
  godwit ls --metadata main:photos/cat.jpg
  godwit ls --versions main:reports/may.csv)");

  a = std::make_shared<ObjectArguments>();
  CLI::App& cat = add_service_command(app, chosen, a, "cat", "print an object", run_cat);
  cat.add_option("OBJECT", a->location, "object to print")->required();
  cat.footer("\nExamples:\n  godwit cat main:logs/a.log | grep error\n  godwit cat s3://b/a.log");

  a = std::make_shared<ObjectArguments>();
  CLI::App& rm = add_service_command(app, chosen, a, "rm", "remove objects", run_rm);
  rm.add_option("LOCATION", a->location, "object to remove, or a prefix with --recursive")
      ->required();
  rm.add_flag("-r,--recursive", a->recursive, "remove all objects under the prefix");
  rm.add_flag("--yes", a->yes, "confirm a recursive removal");
  rm.add_flag("-n,--dry-run", a->dry_run, "list the objects without removing them");
  rm.footer(
      "\nExamples:\n  godwit rm s3://b/a.iso\n  godwit rm -r -n s3://b/tmp\n  godwit rm "
      "main:images/a.iso");
}

}  // namespace godwit::cli
