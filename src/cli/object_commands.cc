#include <fmt/format.h>

#include <memory>

#include "base/text.h"
#include "cli/app.h"
#include "cli/common/command.h"
#include "cli/common/standard_streams.h"
#include "cli/group_store.h"
#include "store/objects.h"
#include "transfer/content_type.h"
#include "transfer/copy.h"
#include "transfer/incoming.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr std::size_t kBuffer = 256 * kKiB;
constexpr std::size_t kRemoveBatch = 1000;

struct ObjectArguments {
  std::string location;
  std::string file;
  std::string content_type;
  std::vector<std::string> metadata;
  bool long_format = false;
  bool recursive = false;
  bool yes = false;
  bool dry_run = false;
};

struct OpenObject {
  std::unique_ptr<Store> store;
  std::string key;
  bool is_in_group = false;
};

Result<OpenObject> open_in_group(Session& session, const GroupLocation& object) {
  if (object.key.empty())
    return usage_error(fmt::format("'{}:' does not name an object", object.group), "append a key");
  GODWIT_TRY(auto store, open_group(session, object.group, ""));
  return OpenObject{.store = std::move(store), .key = object.key, .is_in_group = true};
}

Result<std::unique_ptr<Store>> open_folder(Session& session, const std::string& text) {
  const auto in_group = group_location(session, text);
  return in_group ? open_group(session, in_group->group, in_group->folder())
                  : session.open_tree(text, Role::source);
}

Result<OpenObject> open_object(Session& session, const std::string& text) {
  if (const auto in_group = group_location(session, text)) return open_in_group(session, *in_group);
  GODWIT_TRY(const Location location, session.locate(text, LocationKind::object));
  GODWIT_TRY(auto store, session.open(location.spec, Role::source));
  return OpenObject{std::move(store), location.key};
}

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
Task<void> visit_entries(Session& session, const std::string& text, Depth depth,
                         EntryVisitor visit) {
  StoreSpec spec;
  if (!group_location(session, text)) {
    GODWIT_CO_TRY(const Location location, session.locate(text, LocationKind::tree));
    spec = location.spec;
  }
  const bool is_file = spec.scheme == "file" && is_regular(session, spec.prefix);
  bool any = false;
  if (!is_file) {
    GODWIT_CO_TRY(const std::unique_ptr<Store> store, open_folder(session, text));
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
  const auto object = open_object(session, text);
  if (!object || object->key.ends_with('/')) co_return Result<void>();
  // Ignore a failed HEAD: a user with only list permission should see an empty listing.
  if (auto info = co_await object->store->head(session.context(), object->key)) {
    info->key = base_name(info->key);
    visit(row_of(*info), "");
  }
  co_return Result<void>();
}

Task<int> run_ls(Session& session, const ObjectArguments& a) {
  const auto print = [&](ListEntry entry, const std::string& below) {
    print_entry(session, std::move(entry), below, a);
  };
  GODWIT_CO_CHECK(
      co_await visit_entries(session, a.location, a.recursive ? Depth::all : Depth::level, print));
  co_return kDone;
}

Task<int> run_du(Session& session, const ObjectArguments& a) {
  std::uint64_t objects = 0;
  Bytes bytes = 0;
  if (const auto in_group = group_location(session, a.location)) {
    GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, {}));
    const std::string query = "/usage?prefix=" + url_encode(in_group->folder());
    GODWIT_CO_TRY(const auto usage, co_await client.get(group_path(in_group->group, query)));
    objects = usage.value("objects", objects);
    bytes = usage.value("bytes", bytes);
  }
  const auto count = [&](const ListEntry& entry, const std::string& /*below*/) {
    ++objects;
    bytes += entry.size;
  };
  if (objects == 0) GODWIT_CO_CHECK(co_await visit_entries(session, a.location, Depth::all, count));
  print_result(session, {{"objects", objects}, {"bytes", bytes}},
               fmt::format("{} in {}\n", format_bytes(bytes), counted(objects, "object")));
  co_return kDone;
}

Result<OpenObject> open_destination(Session& session, const std::string& text,
                                    const std::string& source) {
  if (auto in_group = group_location(session, text)) {
    if (in_group->key == in_group->folder()) in_group->key += base_name(source);
    return open_in_group(session, *in_group);
  }
  GODWIT_TRY(const Location location, session.locate_destination(text, base_name(source)));
  GODWIT_TRY(auto store, session.open(location.spec, Role::target));
  return OpenObject{std::move(store), location.key};
}

Task<int> run_head(Session& session, const ObjectArguments& a) {
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.location));
  GODWIT_CO_TRY(const ObjectInfo info, co_await object.store->head(session.context(), object.key));
  session.output().info(info);
  co_return kDone;
}

Task<int> print_body(Session& session, Body& body) {
  std::string buffer(kBuffer, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
  for (;;) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(space));
    if (count == 0) co_return kDone;
    session.streams().out.write(buffer.data(), static_cast<std::streamsize>(count));
    // A closed pipe (`| head`) is not an error. `run_app` reports other write failures.
    if (!session.streams().out) co_return kDone;
  }
}

Task<int> run_cat(Session& session, const ObjectArguments& a) {
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.location));
  const GetOptions options;
  GODWIT_CO_TRY(GetResult got, co_await object.store->get(session.context(), object.key, options));
  co_return co_await print_body(session, *got.body);
}

/// Returns the source object's metadata. Adds `folder_hint` to not_found for a folder.
Task<ObjectInfo> head_source(Session& session, const OpenObject& object, const char* folder_hint) {
  Result<ObjectInfo> info = co_await object.store->head(session.context(), object.key);
  if (info || info.error().code() != Code::not_found) co_return info;
  ListOptions below;
  below.prefix = object.key + "/";
  below.page_size = 1;
  const std::unique_ptr<Listing> listing = object.store->list(below);
  const auto page = co_await listing->next(session.context());
  if (!page || page->empty()) co_return info;
  co_return fail(
      std::move(info).error().with_hint(fmt::format("this is a folder; {}", folder_hint)));
}

/// Copies one object with the transfer engine, which uses multipart uploads where appropriate.
Task<void> copy_one(Session& session, const OpenObject& from, const OpenObject& to,
                    const transfer::Annotate* annotate) {
  GODWIT_CO_TRY(const ObjectInfo info,
                co_await head_source(session, from, "use `godwit copy` to copy its contents"));
  const transfer::TransferOptions options;
  transfer::Progress progress;
  transfer::Slots slots(session.world(), std::nullopt);
  const transfer::CopyResources resources{session.world(), slots, progress, session.output(),
                                          annotate};
  transfer::Copier copier(transfer::StorePair{*from.store, *to.store}, options, resources);
  const ListEntry entry{info.key, info.size, info.etag, info.modified, false};
  GODWIT_CO_CHECK(co_await copier.copy(session.context(), entry, to.key));
  co_return Result<void>();
}

/// Copies one object in a single request, as a group requires.
Task<int> stream_one(Session& session, const OpenObject& from, const OpenObject& to,
                     PutOptions options) {
  GODWIT_CO_TRY(const GetResult got, co_await from.store->get(session.context(), from.key, {}));
  options.modified = got.info.modified;
  const Upload upload{got.body.get(), got.info.size};
  GODWIT_CO_CHECK(co_await to.store->put(session.context(), to.key, upload, options));
  co_return kDone;
}

Task<int> run_get(Session& session, const ObjectArguments& a) {
  if (a.file == "-") co_return co_await run_cat(session, a);
  const std::string target = a.file.empty() ? "./" : a.file;
  GODWIT_CO_TRY(const OpenObject from, open_object(session, a.location));
  GODWIT_CO_TRY(const OpenObject to, open_destination(session, target, from.key));
  if (from.is_in_group || to.is_in_group) co_return co_await stream_one(session, from, to, {});
  GODWIT_CO_CHECK(co_await copy_one(session, from, to, nullptr));
  co_return kDone;
}

Result<PutOptions> parse_put(const ObjectArguments& a) {
  PutOptions options;
  options.metadata.content_type = a.content_type;
  for (const std::string& item : a.metadata) {
    const std::size_t equals = item.find('=');
    if (equals == std::string::npos || equals == 0) {
      return usage_error(fmt::format("'{}' is not valid metadata", item),
                         "write --metadata NAME=VALUE");
    }
    options.metadata.user[lower(item.substr(0, equals))] = item.substr(equals + 1);
  }
  return options;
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

Task<int> put_stdin(Session& session, const OpenObject& to, const PutOptions& options) {
  InputBody input(session);
  if (to.is_in_group) {
    const Upload upload{&input, http::kUnknownSize};
    GODWIT_CO_CHECK(co_await to.store->put(session.context(), to.key, upload, options));
    co_return kDone;
  }
  const transfer::Incoming incoming{.body = &input, .size = {}};
  GODWIT_CO_TRY(transfer::PrefetchedBody body, co_await transfer::prefetch_body(incoming));
  GODWIT_CO_CHECK(co_await transfer::put_body(session.context(), *to.store, to.key, body, options));
  co_return kDone;
}

/// Guesses a content type from the object's key, or else from the file's name.
std::string default_content_type(const OpenObject& to, const std::string& file) {
  if (to.store->capabilities().keeps_modified) return {};
  const std::string_view type = transfer::content_type_of(to.key);
  return std::string(type.empty() ? transfer::content_type_of(file) : type);
}

Task<int> run_put(Session& session, const ObjectArguments& a) {
  GODWIT_CO_TRY(PutOptions options, parse_put(a));
  const std::string name = a.file == "-" ? "stdin" : a.file;
  GODWIT_CO_TRY(const OpenObject to, open_destination(session, a.location, name));
  std::string& type = options.metadata.content_type;
  if (type.empty()) type = default_content_type(to, a.file);
  if (a.file == "-") co_return co_await put_stdin(session, to, options);
  GODWIT_CO_TRY(const OpenObject from, open_object(session, a.file));
  if (from.is_in_group || to.is_in_group) co_return co_await stream_one(session, from, to, options);
  // Use the metadata from the command line instead of the file's.
  const transfer::Annotate annotate = [&options](const ObjectInfo&, PutOptions& copy) {
    copy.metadata = options.metadata;
  };
  GODWIT_CO_CHECK(co_await copy_one(session, from, to, &annotate));
  co_return kDone;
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

/// Deletes the empty object named "FOLDER/" that web consoles create to represent a folder.
Task<std::size_t> remove_marker(Session& session, const ObjectArguments& a) {
  std::string marker;
  std::unique_ptr<Store> store;
  if (const auto in_group = group_location(session, a.location)) {
    marker = in_group->folder();
    // The marker of a top-level folder stands for a bucket, which `godwit bucket delete` removes.
    if (std::ranges::count(marker, '/') < 2) co_return std::size_t{0};
    GODWIT_CO_TRY(store, open_group(session, in_group->group, ""));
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
  GODWIT_CO_TRY(const std::unique_ptr<Store> store, open_folder(session, a.location));
  ListOptions options;
  options.page_size = kRemoveBatch;
  const std::unique_ptr<Listing> listing = store->list(options);
  std::size_t failed = 0;
  for (;;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(session.context()));
    if (page.empty()) break;
    std::vector<std::string> keys;
    for (const ListEntry& entry : page) keys.push_back(entry.key);
    GODWIT_CO_TRY(const std::size_t failures,
                  co_await remove_batch(session, *store, std::move(keys), a));
    failed += failures;
  }
  GODWIT_CO_TRY(const std::size_t failures, co_await remove_marker(session, a));
  failed += failures;
  co_return failed > 0 ? kPartial : kDone;
}

Task<int> run_rm(Session& session, const ObjectArguments& a) {
  if (a.recursive) co_return co_await run_rm_tree(session, a);
  GODWIT_CO_TRY(const OpenObject object, open_object(session, a.location));
  // S3 reports success for deleting a missing key. Check first, to catch typos.
  GODWIT_CO_CHECK(co_await head_source(session, object, "use --recursive"));
  std::vector<std::string> keys = {object.key};
  GODWIT_CO_TRY(const std::size_t failed,
                co_await remove_batch(session, *object.store, std::move(keys), a));
  co_return failed > 0 ? kFatal : kDone;
}

}  // namespace

void add_object_commands(CLI::App& app, ChosenCommand& chosen) {
  auto a = std::make_shared<ObjectArguments>();
  CLI::App& ls = add_command(app, chosen, a, "ls", "list keys", run_ls);
  ls.add_option("LOCATION", a->location, "location to list")->required();
  ls.add_flag("-l,--long", a->long_format, "also print sizes and modification times");
  ls.add_flag("-r,--recursive", a->recursive, "list all levels below the prefix");
  ls.footer(
      "\nExamples:\n  godwit ls -l s3://b/logs\n  godwit ls -r --json /srv/data\n  godwit ls "
      "GROUP:photos");

  a = std::make_shared<ObjectArguments>();
  CLI::App& du =
      add_command(app, chosen, a, "du", "print the number and total size of objects", run_du);
  du.add_option("LOCATION", a->location, "location to measure")->required();
  du.footer("\nExamples:\n  godwit du s3://b/logs\n  godwit du GROUP:photos");

  a = std::make_shared<ObjectArguments>();
  CLI::App& cat = add_command(app, chosen, a, "cat", "print an object", run_cat);
  cat.add_option("OBJECT", a->location, "object to print")->required();
  cat.footer("\nExamples:\n  godwit cat s3://b/a.log | grep error");

  a = std::make_shared<ObjectArguments>();
  CLI::App& get = add_command(app, chosen, a, "get", "download an object to a file", run_get);
  get.add_option("OBJECT", a->location, "object to download")->required();
  get.add_option("FILE", a->file, "destination (default: the object's name; '-': standard output)");
  get.footer(
      "\nExamples:\n  godwit get s3://b/a.iso\n"
      "  godwit get s3://b/a.tar - | tar t\n"
      "  godwit get GROUP:a.iso    # the acknowledged version, from a running daemon");

  a = std::make_shared<ObjectArguments>();
  CLI::App& put = add_command(app, chosen, a, "put", "upload a file as an object", run_put);
  put.add_option("FILE", a->file, "file to upload ('-': standard input)")->required();
  put.add_option("OBJECT", a->location, "destination; a trailing '/' keeps the file name")
      ->required();
  put.add_option("--content-type", a->content_type,
                 "content type, such as text/plain (default: from the extension)");
  put.add_option("--metadata", a->metadata, "user metadata as NAME=VALUE; may be repeated");
  put.footer(
      "\nExamples:\n  godwit put a.iso s3://b/\n  tar c /etc | godwit put - s3://b/etc.tar\n"
      "  godwit put a.iso GROUP:a.iso    # through a running daemon, which replicates it");

  a = std::make_shared<ObjectArguments>();
  CLI::App& head =
      add_command(app, chosen, a, "head", "print the size and metadata of an object", run_head);
  head.add_option("OBJECT", a->location, "object to inspect")->required();
  head.footer("\nExamples:\n  godwit head s3://b/a.iso\n  godwit head --json /srv/data/a");

  a = std::make_shared<ObjectArguments>();
  CLI::App& rm = add_command(app, chosen, a, "rm", "remove objects", run_rm);
  rm.add_option("LOCATION", a->location, "object to remove, or a prefix with --recursive")
      ->required();
  rm.add_flag("-r,--recursive", a->recursive, "remove all objects under the prefix");
  rm.add_flag("--yes", a->yes, "confirm a recursive removal");
  rm.add_flag("-n,--dry-run", a->dry_run, "list the objects without removing them");
  rm.footer(
      "\nExamples:\n  godwit rm s3://b/a.iso\n  godwit rm -r -n s3://b/tmp\n  godwit rm "
      "GROUP:a.iso");
}

}  // namespace godwit::cli
