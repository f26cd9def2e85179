#include "store/file/file_store.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "base/checksum.h"
#include "store/driver.h"
#include "store/errors.h"
#include "store/escaping/escaping_store.h"
#include "store/file/file_copy.h"
#include "store/file/file_key.h"
#include "store/file/file_listing.h"
#include "store/file/file_multipart.h"
#include "store/file/file_receive.h"
#include "store/file/file_tree.h"
#include "store/objects.h"
#include "store/receive.h"
#include "store/traffic.h"

namespace godwit::file {
namespace {

/// Files up to this size are read or written in a single blocking job.
constexpr Bytes kMaxSingleJobSize = 256 * kKiB;
/// Maximum size and timeout of one read of a body, which has no deadline of its own.
constexpr std::size_t kMaxBodyRead = kMiB;
constexpr Duration kBodyReadTimeout = std::chrono::seconds(60);
/// Key of the object that identifies a store as a member of a replication group.
const std::string kMarkerKey = ".godwit/group";

/// A staging file that an abandoned job may hold after the store is gone.
struct Staged {
  std::shared_ptr<const Tree> tree;  // owns the disk that `staging` refers to
  StagingFile staging;
};

/// An object opened for reading.
struct OpenObject {
  ObjectInfo info;
  FileStat stat;
  std::shared_ptr<File> file;  // null if `head` is the whole file, verified to be unchanged
  std::string head;            // the whole of a small file, or the start of a larger file
};

Result<std::unique_ptr<OpenObject>> open_file(const Tree& tree, const std::string& key) {
  GODWIT_TRY(OpenedFile opened, tree.open(key));
  auto object = std::make_unique<OpenObject>();
  object->info = opened.info(key);
  object->stat = opened.stat;
  object->file = std::move(opened.file);
  const Bytes size = object->stat.size;
  if (size > 0) {
    const Bytes max_size = size <= kMaxSingleJobSize ? size : kPrefixLength;
    GODWIT_TRY(object->head, beginning_of(*object->file, object->stat, max_size));
  }
  if (object->head.size() == size) object->file.reset();
  return object;
}

/// Returns the identifier of the directory now at the root path. Fails if the directory has been
/// replaced by one without `.godwit/group`, such as the empty mount point of an unmounted disk.
Result<std::string> name_of_store(Disk& disk, const Tree& tree, const std::string& bound) {
  GODWIT_TRY(std::string name, tree.root().name());
  if (bound.empty() || name == bound || disk.stat(tree.path_of(kMarkerKey))) return name;
  return fail(Code::not_found, "the store's path now points to another directory");
}

/// Streams a file, and fails if the file changes during the read, to avoid mixing two versions. If
/// the file was only appended to, like a log, returns the content as of the open, after re-reading
/// it to verify that it is unchanged.
class FileBody final : public Body {
 public:
  FileBody(World& world, Bulkhead threads, std::unique_ptr<const OpenObject> object,
           ByteRange range, Where where)
      : world_(world),
        threads_(std::move(threads)),
        object_(std::move(object)),
        range_(range),
        where_(std::move(where)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    const auto want = static_cast<std::size_t>(std::min<Bytes>(into.size(), range_.size - done_));
    if (want == 0) {
      if (!checked_) GODWIT_CO_CHECK(co_await check_unchanged());
      co_return std::size_t{0};
    }
    const Bytes at = range_.offset + done_;
    std::size_t count = 0;
    if (!object_->head.empty() && at < object_->head.size()) {
      count = std::min<std::size_t>(want, object_->head.size() - at);
      std::copy_n(as_bytes(object_->head).begin() + static_cast<std::ptrdiff_t>(at), count,
                  into.begin());
    } else {
      GODWIT_CO_TRY(count, co_await read_file_at(at, into.first(want)));
    }
    if (count == 0) co_return changed();
    seen_.update(into.first(count));
    done_ += count;
    co_return count;
  }

  Result<void> rewind() override {
    done_ = 0;
    checked_ = false;
    seen_ = Xxh128();
    return {};
  }

 private:
  Task<std::size_t> read_file_at(Bytes at, MutableByteSpan into) {
    // The job reads into a buffer of its own, because an abandoned job outlives `into`.
    const std::size_t size = std::min(into.size(), kMaxBodyRead);
    const auto buffer = std::make_shared_for_overwrite<std::byte[]>(size);
    auto work = [file = object_->file, at, buffer, size] {
      return file->read_at(at, MutableByteSpan(buffer.get(), size));
    };
    const Context bounded = Context(world_).with_timeout(kBodyReadTimeout);
    Result<std::size_t> got = co_await threads_.run(bounded, {}, std::move(work));
    if (!got) co_return fail(std::move(got).error().at(where_));
    std::copy_n(buffer.get(), *got, into.begin());
    co_return got;
  }

  Task<void> check_unchanged() {
    checked_ = true;
    auto work = [file = object_->file] { return file->stat(); };
    const Context bounded = Context(world_).with_timeout(kBodyReadTimeout);
    const Result<FileStat> now = co_await threads_.run(bounded, {}, std::move(work));
    if (!now) co_return fail(Error(now.error()).at(where_));
    if (now->size == object_->stat.size && now->modified == object_->stat.modified) {
      co_return Result<void>();
    }
    if (now->size <= object_->stat.size) co_return changed();
    GODWIT_CO_TRY(const Xxh128Digest again, co_await hash_again());
    if (again != seen_.finish()) co_return changed();
    co_return Result<void>();
  }

  Task<Xxh128Digest> hash_again() {
    Xxh128 hash;
    std::string buffer(std::min(kMaxSingleJobSize, range_.size), '\0');
    const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
    for (Bytes done = 0; done < range_.size;) {
      const auto want = static_cast<std::size_t>(std::min<Bytes>(space.size(), range_.size - done));
      GODWIT_CO_TRY(const std::size_t count,
                    co_await read_file_at(range_.offset + done, space.first(want)));
      if (count == 0) co_return changed();
      hash.update(space.first(count));
      done += count;
    }
    co_return hash.finish();
  }

  [[nodiscard]] std::unexpected<Error> changed() const {
    return fail(Error(Code::precondition_failed, "the file changed while it was read")
                    .with(Retry::later)
                    .at(where_));
  }

  World& world_;
  Bulkhead threads_;
  std::unique_ptr<const OpenObject> object_;
  ByteRange range_;
  Where where_;
  Bytes done_ = 0;
  bool checked_ = false;
  Xxh128 seen_;  // hash of the bytes read so far
};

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
        multipart_(*this, world, threads_, tree_) {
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
    capabilities_.no_late_writes = true;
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
    if (name != bound_) tree_->forget_root();
    bound_ = std::move(name);
  }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(check_call(context, "head", key));
    auto work = [tree = tree_, key] { return tree->info(key); };
    co_return located(co_await threads_.run(context, reading_of(key), std::move(work)), "head",
                      key);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "get", key));
    auto work = [tree = tree_, key] { return open_file(*tree, key); };
    GODWIT_CO_TRY(
        std::unique_ptr<OpenObject> object,
        located(co_await threads_.run(context, reading_of(key), std::move(work)), "get", key));
    if (!options.if_match.empty() && options.if_match != object->info.etag) {
      co_return located<GetResult>(version_mismatch(), "get", key);
    }
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object->info.size), "get", key));
    GetResult result;
    result.info = std::move(object->info);
    if (!object->file) {
      object->head.erase(0, range.offset).resize(range.size);
      result.body = std::make_unique<MemoryBody>(std::move(object->head));
      co_return result;
    }
    result.is_local_file = true;
    result.body = std::make_unique<FileBody>(world_, threads_, std::move(object), range,
                                             location_of(*this, "get", key));
    co_return result;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "put", key));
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
    auto job = std::make_shared<FileCopy>(FileCopy::Ends{from->tree_, tree_, key}, source, options,
                                          world_.random());
    const Bulkhead& transfers =
        copy_threads_.try_emplace(from->identity_.location, world_).first->second;
    Result<PutResult> copied = co_await run_copy(context, transfers, key, std::move(job));
    const bool is_full = !copied && copied.error().code() == Code::no_space &&
                         copied.error().outcome() == Outcome::not_applied;
    const bool has_version = may_be_link(key) || (may_be_link(source.key) && is_user_file(key));
    if (is_full && from == this && has_version && source.metadata == MetadataFrom::options &&
        options.condition == Condition::none) {
      // A delete keeps an older version or makes one current, and must also work on a full disk. A
      // link is only the fallback, because an edit of the current file would change the version
      // too.
      auto link = [tree = tree_, source, key, options, random = world_.random()] {
        return tree->link(source, key, options, random);
      };
      Result<PutResult> linked = co_await threads_.run(context, change_of(key), std::move(link));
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

  Task<PutResult> put_small(const Context& context, const std::string& key, HashedUpload& hashed,
                            PutOptions options) {
    GODWIT_CO_TRY(std::string bytes, co_await read_exactly(hashed.upload()));
    options.content_etag = co_await hashed.md5_or(options.content_etag);
    auto work = [tree = tree_, key, options = std::move(options), bytes = std::move(bytes),
                 random = world_.random()]() -> Result<PutResult> {
      GODWIT_CHECK(tree->options().reserve->take(space_use_of_file(key), bytes.size()));
      GODWIT_TRY(StagingFile staged, tree->stage(key, random));
      GODWIT_CHECK(staged.file->write_at(0, as_bytes(bytes)));
      return tree->commit(staged, key, options);
    };
    BlockingCall call = change_of(key);
    call.overload = overload_;
    co_return co_await threads_.run(context, std::move(call), std::move(work));
  }

  Task<PutResult> put_large(const Context& context, const std::string& key, HashedUpload& hashed,
                            PutOptions options) {
    const SpaceUse use = space_use_of_file(key);
    auto stage = [tree = tree_, key, use, size = hashed.upload().size,
                  random = world_.random()]() -> Result<Staged> {
      GODWIT_CHECK(tree->options().reserve->check(use, size));
      GODWIT_TRY(StagingFile file, tree->stage(key, random));
      return Staged{tree, std::move(file)};
    };
    const BlockingCall first{.traffic = Traffic::writes, .overload = overload_};
    GODWIT_CO_TRY(Staged created, co_await threads_.run(context, first, std::move(stage)));
    auto staged = std::make_shared<Staged>(std::move(created));
    const BlockingCall next{.traffic = Traffic::writes};
    const Destination to{.file = {staged, staged->staging.file.get()},
                         .reserve = tree_->options().reserve,
                         .use = use};
    GODWIT_CO_CHECK(co_await receive_into(context, threads_, next, to, hashed.upload()));
    options.content_etag = co_await hashed.md5_or(options.content_etag);
    auto work = [staged = std::move(staged), key, options = std::move(options)] {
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
    {.name = "odd_names",
     .help = "how to handle files whose names are not UTF-8 and cannot be keys: `skip` "
             "or report an `error`",
     .fallback = "error (skip for a target, and in a group)",
     .choices = {"error", "skip"}},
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
     .fallback = "no (yes in a group)",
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
  GODWIT_TRY(const std::string odd_names, options.choice("odd_names"));
  GODWIT_TRY(const std::string missing, options.choice("missing"));
  GODWIT_TRY(const std::string overload, options.choice("overload"));
  tree.fsync = fsync == "always" ? Fsync::always : fsync == "batch" ? Fsync::batch : Fsync::never;
  tree.symlinks = links == "skip"     ? SymlinkPolicy::skip
                  : links == "follow" ? SymlinkPolicy::follow
                                      : SymlinkPolicy::error;
  tree.odd_names = odd_names == "skip" ? OddNames::skip : OddNames::error;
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
