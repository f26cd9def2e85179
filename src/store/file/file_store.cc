#include "store/file/file_store.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "store/driver.h"
#include "store/errors.h"
#include "store/escaping/escaping_store.h"
#include "store/file/file_batches.h"
#include "store/file/file_copy.h"
#include "store/file/file_key.h"
#include "store/file/file_link.h"
#include "store/file/file_listing.h"
#include "store/file/file_multipart.h"
#include "store/file/file_reader.h"
#include "store/file/file_receive.h"
#include "store/file/file_tree.h"
#include "store/objects.h"
#include "store/receive.h"
#include "store/traffic.h"

namespace godwit::file {
namespace {

/// A close does not wait longer for the removal of an empty folder.
constexpr Duration kPruneTimeout = std::chrono::milliseconds(100);
/// Key of the object that identifies a store as a member of a replication group.
const std::string kMarkerKey = ".godwit/group";

/// A staging file that an abandoned job may hold after the store is gone.
struct Staged {
  std::shared_ptr<const Tree> tree;  // owns the disk that `staging` refers to
  StagingFile staging;
};

Result<Staged> stage_large(std::shared_ptr<const Tree> tree, const std::string& key, Bytes size,
                           std::uint64_t random) {
  const auto operation = tree->root().begin_operation();
  GODWIT_CHECK(tree->options().reserve->check(space_use_of_file(key), size));
  GODWIT_TRY(StagingFile file, tree->stage(key, random));
  return Staged{std::move(tree), std::move(file)};
}

/// Returns the identifier of the directory now at the root path. Fails if the directory has been
/// replaced by one without `.godwit/group`, such as the empty mount point of an unmounted disk.
Result<std::string> name_of_store(Disk& disk, const Tree& tree, const std::string& bound) {
  GODWIT_TRY(std::string name, tree.root().name());
  if (bound.empty() || name == bound || disk.stat(tree.path_of(kMarkerKey))) return name;
  return fail(Code::not_found, "the store's path now points to another directory");
}

/// Returns true if a copy may succeed where a link has failed. A file system without hard links
/// denies the permission.
bool is_refused_link(const Result<PutResult>& linked) {
  if (linked || linked.error().outcome() != Outcome::not_applied) return false;
  const Code code = linked.error().code();
  return code == Code::unsupported || code == Code::permission_denied;
}

class FileStore final : public Driver, public MountPoint {
 public:
  /// `url` is the path as the user wrote it. The tree's root has symbolic links resolved.
  FileStore(World& world, const TreeOptions& options, const std::string& url, OnOverload overload)
      : world_(world),
        threads_(world),
        overload_(overload),
        tree_(std::make_shared<const Tree>(world.disk(), options)),
        identity_{.scheme = "file",
                  .url = url,
                  .service = "file",
                  .location = fmt::format("file:{}/", options.root)},
        multipart_(*this, world, threads_, tree_),
        reader_(*this, world, threads_, tree_),
        batches_(world, threads_, tree_) {
    capabilities_.put_if_absent = true;
    capabilities_.get_if_match = true;
    capabilities_.list_has_etag = true;
    // An ETag in MD5 format is the real MD5: a file edited externally gets an ETag of another form.
    capabilities_.etag_is_md5 = true;
    capabilities_.list_after_write = true;
    capabilities_.user_metadata = capabilities_.tags = true;
    capabilities_.server_side_copy = true;
    capabilities_.multipart = capabilities_.s3_uploads = true;
    capabilities_.keeps_modified = true;
    capabilities_.has_directories = true;
    capabilities_.no_late_writes = capabilities_.appends = true;
    capabilities_.check_path = &file::check_key;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return &multipart_; }
  MountPoint* mount_point() override { return this; }

  Task<std::string> name(const Context& context) override {
    GODWIT_CO_CHECK(located(context.check(), "check", {}));
    auto work = [&disk = world_.disk(), tree = tree_, bound = bound_] {
      return name_of_store(disk, *tree, bound);
    };
    const BlockingCall call{.traffic = Traffic::health_checks};
    auto name = co_await threads_.run(context, call, std::move(work));
    if (!name && name.error().code() == Code::not_found) {
      co_return fail(Error(Code::unavailable, name.error().message())
                         .with_hint("mount the disk, or restore the original directory")
                         .at(location_of(*this, "check", {})));
    }
    co_return located(std::move(name), "check", {});
  }
  void bind(std::string name) override {
    tree_->root().bind(name);
    if (name != bound_) {
      tree_->forget_root();
      reader_.use_caches();
    }
    bound_ = std::move(name);
  }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(check_call(context, "head", key));
    co_return located(co_await reader_.head(context, key), "head", key);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "get", key));
    Result<GetResult> got = co_await reader_.get(context, key, options);
    if (!got) co_return located(std::move(got), "get", key);
    co_return got;  // `located` would move the metadata once more
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "put", key));
    reader_.forget(key);
    if (options.append_at)
      co_return located(co_await append(context, key, upload, *options.append_at), "put", key);
    HashedUpload hashed(context.world(), upload, options);
    if (upload.size <= kMaxSingleJobSize) {
      co_return located(co_await put_small(context, key, hashed, options), "put", key);
    }
    co_return located(co_await put_large(context, key, hashed, options), "put", key);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "copy", key));
    const auto* from = dynamic_cast<FileStore*>(&source.store->driver());
    if (from == nullptr) {
      co_return fail(Error(Code::unsupported, "the source is not a file: store")
                         .at(location_of(*this, "copy", key)));
    }
    GODWIT_CO_CHECK(located(check_key(source.key), "copy", source.key));
    const bool may_link =
        from == this && Linker::applies(source.key, key) && options.condition == Condition::none;
    const auto link = [&](Linking linking) {
      auto work = [linker = linker_, source, key, options, linking, random = world_.random()] {
        return linker->link(source, key, options, linking, random);
      };
      return threads_.run(context, change_of(key), std::move(work));
    };
    if (may_link) {
      Result<PutResult> linked = co_await link(Linking::if_private);
      if (!is_refused_link(linked)) co_return located(std::move(linked), "copy", key);
    }
    auto job = std::make_shared<FileCopy>(FileCopy::Ends{from->tree_, tree_, key}, source, options,
                                          world_.random());
    const Bulkhead& transfers =
        copy_threads_.try_emplace(from->identity_.location, world_).first->second;
    Result<PutResult> copied = co_await run_copy(context, transfers, key, std::move(job));
    const bool is_full = !copied && copied.error().code() == Code::no_space &&
                         copied.error().outcome() == Outcome::not_applied;
    if (is_full && may_link) {
      // A delete keeps an older version or makes one current, and must also work on a full disk.
      Result<PutResult> linked = co_await link(Linking::always);
      // If the file system has no hard links, the full disk remains the cause.
      if (linked || linked.error().outcome() != Outcome::not_applied) copied = std::move(linked);
    }
    co_return located(std::move(copied), "copy", key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (!options.if_match.empty()) {
      co_return fail(Error(Code::unsupported, "a file store has no conditional delete")
                         .at(location_of(*this, "remove", keys.front())));
    }
    std::vector<Result<void>> outcome;
    for (const std::string& key : keys) {
      Result<void> removed = check_call(context, "remove", key);
      if (removed) {
        reader_.forget(key);
        auto work = [tree = tree_, key] { return tree->remove(key); };
        removed =
            located(co_await threads_.run(context, change_of(key), std::move(work)), "remove", key);
      }
      outcome.push_back(std::move(removed));
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return list_tree(threads_, tree_, options, location_of(*this, "list", options.prefix));
  }

  Task<void> flush(const Context&) override {
    auto work = [tree = tree_] { return tree->flush(); };
    co_return located(co_await threads_.run_to_end(Traffic::writes, std::move(work)), "flush", {});
  }

  Task<void> close() override {
    auto prune = [tree = tree_] {
      tree->keep_folder("");
      return Result<void>();
    };
    const Context brief = Context(world_).with_timeout(kPruneTimeout);
    std::ignore = co_await threads_.run(brief, {.traffic = Traffic::writes}, std::move(prune));
    co_await threads_.join();
    for (const auto& [source, threads] : copy_threads_) co_await threads.join();
    co_return Result<void>();
  }

 private:
  /// Transfers the data in steps, and then publishes the copy with a job that does not touch the
  /// source. A copy without a deadline, as in `godwit sync`, does the first step on the store's own
  /// threads, so that a small file takes a single job.
  Task<PutResult> run_copy(const Context& context, const Bulkhead& transfers,
                           const std::string& key, std::shared_ptr<FileCopy> job) {
    if (context.deadline() == kNoDeadline) {
      auto whole = [job]() -> Result<std::optional<PutResult>> {
        GODWIT_TRY(const bool is_done, job->step());
        if (!is_done) return std::nullopt;
        return job->commit();
      };
      GODWIT_CO_TRY(auto copied,
                    co_await threads_.run(context, change_of(key, FileCopy::kStep), whole));
      if (copied) co_return *std::move(copied);
    }
    auto step = [job] { return job->step(); };
    const BlockingCall call{.traffic = Traffic::writes};
    for (bool is_done = false; !is_done;) {
      GODWIT_CO_CHECK(context.check());
      GODWIT_CO_TRY(is_done, co_await transfers.run(context, call, step));
    }
    auto commit = [job] { return job->commit(); };
    co_return co_await threads_.run(context, change_of(key, job->size()), std::move(commit));
  }

  Task<PutResult> append(const Context& context, const std::string& key, Upload upload,
                         Bytes offset) {
    GODWIT_CO_TRY(std::string bytes, co_await read_exactly(upload));
    auto work = [tree = tree_, key, offset, bytes = std::move(bytes)] {
      return file::append(*tree, key, offset, as_bytes(bytes));
    };
    co_return co_await threads_.run(context, change_of(key, upload.size), std::move(work));
  }

  Task<PutResult> put_small(const Context& context, const std::string& key, HashedUpload& hashed,
                            PutOptions options) {
    GODWIT_CO_TRY(std::string bytes, co_await read_exactly(hashed.upload()));
    options.content_etag = co_await hashed.md5_or(options.content_etag);
    SmallPut put{key, std::move(bytes), std::move(options), world_.random()};
    if (put.options.is_background) co_return co_await batches_.put(context, std::move(put));
    auto work = [tree = tree_, put = std::move(put)] { return write_small(*tree, put); };
    BlockingCall call = change_of(key);
    call.overload = overload_;
    co_return co_await threads_.run(context, std::move(call), std::move(work));
  }

  Task<PutResult> put_large(const Context& context, const std::string& key, HashedUpload& hashed,
                            PutOptions options) {
    auto stage = [tree = tree_, key, size = hashed.upload().size, random = world_.random()] {
      return stage_large(tree, key, size, random);
    };
    const BlockingCall first{.traffic = Traffic::writes, .overload = overload_};
    GODWIT_CO_TRY(Staged created, co_await threads_.run(context, first, std::move(stage)));
    auto staged = std::make_shared<Staged>(std::move(created));
    const BlockingCall next{.traffic = Traffic::writes};
    const Destination to{.file = {staged, staged->staging.file.get()},
                         .offset = 0,
                         .reserve = tree_->options().reserve,
                         .use = space_use_of_file(key)};
    GODWIT_CO_CHECK(co_await receive_into(context, threads_, next, to, hashed.upload()));
    options.content_etag = co_await hashed.md5_or(options.content_etag);
    auto work = [staged = std::move(staged), key,
                 options = std::move(options)]() -> Result<PutResult> {
      const auto operation = staged->tree->root().begin_operation();
      return staged->tree->commit(staged->staging, key, options);
    };
    co_return co_await threads_.run(context, change_of(key, hashed.upload().size), std::move(work));
  }

  World& world_;
  Bulkhead threads_;
  OnOverload overload_;  ///< applies to the first job of a put
  /// The threads that transfer the data of copies, by source store. A hung source must block
  /// neither this store's own writes nor copies from other stores.
  std::map<std::string, Bulkhead> copy_threads_;
  std::shared_ptr<const Tree> tree_;
  std::string bound_;  ///< identifier that the root directory must have; empty accepts any
  StoreIdentity identity_;
  FileMultipart multipart_;
  FileReader reader_;
  PutBatches batches_;
  std::shared_ptr<Linker> linker_ = std::make_shared<Linker>(tree_);
  Capabilities capabilities_;
};

const std::vector<OptionInfo> kOptions = {
    {.name = "fsync",
     .help = "when data is synced to disk: `always` before a put returns, `batch` at the end "
             "of a run, `never`",
     .fallback = "always (batch in sync, copy, verify and repair)",
     .choices = {"always", "batch", "never"}},
    {.name = "symlinks",
     .help = "how to handle symbolic links: `skip`, `follow`, or report an `error`",
     .choices = {"skip", "follow", "error"}},
    {.name = "missing",
     .help = "`empty` treats a missing directory as an empty store",
     .fallback = "error (empty for a target)",
     .choices = {"error", "empty"}},
    {.name = "overload",
     .help = "whether excess writes to an overloaded disk `wait`, or are refused (`shed`)",
     .fallback = "wait (shed in the daemon)",
     .choices = {"wait", "shed"}},
    {.name = "metadata_copies",
     .help = "`yes` also keeps each object's metadata in a small file, so that a backup without "
             "extended attributes is complete",
     .fallback = "no (yes for a compressed or encrypted store of a group)",
     .choices = {"no", "yes"}},
    escaping::escape_keys_option()};

Result<std::unique_ptr<Store>> open(World& world, const StoreSpec& spec) {
  const OptionReader options(spec, kOptions);
  TreeOptions tree;
  const std::string root = world.disk().resolve(spec.prefix);
  tree.root = root == "/" ? "" : root;
  if (spec.keeps_reserve) tree.reserve = std::make_shared<DiskReserve>(world, root);
  GODWIT_TRY(const std::string fsync, options.choice("fsync"));
  GODWIT_TRY(const std::string links, options.choice("symlinks"));
  GODWIT_TRY(const std::string missing, options.choice("missing"));
  GODWIT_TRY(const std::string overload, options.choice("overload"));
  tree.fsync = fsync == "always" ? Fsync::always : fsync == "batch" ? Fsync::batch : Fsync::never;
  tree.symlinks = links == "skip"     ? SymlinkPolicy::skip
                  : links == "follow" ? SymlinkPolicy::follow
                                      : SymlinkPolicy::error;
  tree.missing = missing == "empty" ? MissingRoot::empty : MissingRoot::error;
  GODWIT_TRY(const std::string copies, options.choice("metadata_copies"));
  tree.copies = copies == "yes" ? MetadataCopies::all : MetadataCopies::of_sidecars;
  GODWIT_TRY(const std::string escapes, options.choice(escaping::kEscapeKeys));
  tree.collisions = escapes == "yes" ? OnCollision::escape : OnCollision::fail;
  auto store =
      std::make_unique<FileStore>(world, tree, "file://" + spec.prefix,
                                  overload == "shed" ? OnOverload::shed : OnOverload::wait);
  if (escapes == "no") return store;
  return escaping::with_escaping(std::move(store), [](std::string_view key) {
    return check_key(key) ? escaping::KeyFit::always : escaping::KeyFit::never;
  });
}

}  // namespace

SchemeInfo file_scheme() {
  return {.scheme = "file",
          .url = "file:///DIR, or a path",
          .description = "A local directory.",
          .options = kOptions,
          .open = open};
}

}  // namespace godwit::file
