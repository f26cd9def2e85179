#include "store/file/file_store.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "store/driver.h"
#include "store/errors.h"
#include "store/file/file_copy.h"
#include "store/file/file_key.h"
#include "store/file/file_listing.h"
#include "store/file/file_multipart.h"
#include "store/file/file_receive.h"
#include "store/file/file_tree.h"
#include "store/receive.h"

namespace godwit::file {
namespace {

/// Files up to this size are read or written in a single job on the blocking pool.
constexpr Bytes kMaxSingleJobSize = 256 * kKiB;
/// Key of the object that identifies a store as a member of a replication group.
const std::string kMarkerKey = ".godwit/group";

/// An object opened for reading.
struct OpenObject {
  ObjectInfo info;
  FileStat stat;
  std::shared_ptr<File> file;
  std::string head;  // the whole of a small file, or the start of a larger file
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
  FileBody(World& world, std::unique_ptr<const OpenObject> object, ByteRange range, Where where)
      : world_(world), object_(std::move(object)), range_(range), where_(std::move(where)) {}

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
    auto work = [file = object_->file, at, into] { return file->read_at(at, into); };
    Result<std::size_t> got = co_await run_blocking(world_, std::move(work));
    if (!got) co_return fail(std::move(got).error().at(where_));
    co_return got;
  }

  Task<void> check_unchanged() {
    checked_ = true;
    auto work = [file = object_->file] { return file->stat(); };
    const Result<FileStat> now = co_await run_blocking(world_, std::move(work));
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
  FileStore(World& world, const TreeOptions& options, const std::string& url)
      : world_(world),
        tree_(std::make_shared<const Tree>(world.disk(), options)),
        identity_{.scheme = "file",
                  .url = url,
                  .service = "file",
                  .location = fmt::format("file:{}/", options.root)},
        multipart_(*this, world, tree_) {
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
    auto name = co_await run_blocking(world_, std::move(work));
    if (!name && name.error().code() == Code::not_found) {
      co_return fail(Error(Code::unavailable, name.error().message())
                         .with_hint("mount the disk, or restore the original directory")
                         .at(location_of(*this, "check", {})));
    }
    co_return located(std::move(name), "check", {});
  }
  void bind(std::string name) override {
    bound_ = name;
    tree_->root().bind(std::move(name));
  }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(check_call(context, "head", key));
    auto work = [tree = tree_, key] { return tree->info(key); };
    co_return located(co_await run_blocking(world_, std::move(work)), "head", key);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "get", key));
    auto work = [tree = tree_, key] { return open_file(*tree, key); };
    GODWIT_CO_TRY(std::unique_ptr<OpenObject> object,
                  located(co_await run_blocking(world_, std::move(work)), "get", key));
    if (!options.if_match.empty() && options.if_match != object->info.etag) {
      co_return located<GetResult>(version_mismatch(), "get", key);
    }
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object->info.size), "get", key));
    GetResult result;
    result.info = object->info;
    result.body = std::make_unique<FileBody>(world_, std::move(object), range,
                                             location_of(*this, "get", key));
    co_return result;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "put", key));
    HashedUpload hashed(upload, options);
    if (upload.size <= kMaxSingleJobSize) {
      co_return located(co_await put_small(key, hashed, options), "put", key);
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
    co_return located(co_await run_copy(context, std::move(job)), "copy", key);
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
        removed = located(co_await run_blocking(world_, std::move(work)), "remove", key);
      }
      outcome.push_back(std::move(removed));
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return list_tree(world_, tree_, options, location_of(*this, "list", options.prefix));
  }

  Task<void> flush(const Context&) override {
    auto work = [tree = tree_] { return tree->flush(); };
    co_return located(co_await run_blocking(world_, std::move(work)), "flush", {});
  }

  Task<void> close() override { co_return Result<void>(); }

 private:
  /// Copies a small file in one job on the blocking pool, and a large file in several.
  Task<PutResult> run_copy(const Context& context, std::shared_ptr<FileCopy> job) {
    using Outcome = Result<std::optional<PutResult>>;
    auto finish = [job]() -> Outcome {
      GODWIT_TRY(const bool done, job->step());
      if (!done) return std::nullopt;
      return job->commit();
    };
    auto start = [job, finish]() -> Outcome {
      GODWIT_CHECK(job->begin());
      return finish();
    };
    Outcome outcome = co_await run_blocking(world_, std::move(start));
    while (outcome && !*outcome) {
      GODWIT_CO_CHECK(context.check());
      auto next = finish;
      outcome = co_await run_blocking(world_, std::move(next));
    }
    if (!outcome) co_return fail(std::move(outcome).error());
    co_return **std::move(outcome);
  }

  Task<PutResult> put_small(const std::string& key, HashedUpload& hashed, PutOptions options) {
    GODWIT_CO_TRY(std::string bytes, co_await read_exactly(hashed.upload()));
    options.content_etag = hashed.md5_or(options.content_etag);
    auto work = [tree = tree_, key, options = std::move(options), bytes = std::move(bytes),
                 random = world_.random()]() -> Result<PutResult> {
      GODWIT_TRY(StagingFile staged, tree->stage(key, random));
      GODWIT_CHECK(staged.file->write_at(0, as_bytes(bytes)));
      return tree->commit(staged, key, options);
    };
    co_return co_await run_blocking(world_, std::move(work));
  }

  Task<PutResult> put_large(const Context& context, const std::string& key, HashedUpload& hashed,
                            PutOptions options) {
    auto stage = [tree = tree_, key, random = world_.random()] { return tree->stage(key, random); };
    GODWIT_CO_TRY(StagingFile staged, co_await run_blocking(world_, std::move(stage)));
    GODWIT_CO_CHECK(co_await receive_into(context, *staged.file, 0, hashed.upload()));
    options.content_etag = hashed.md5_or(options.content_etag);
    auto work = [&] { return tree_->commit(staged, key, options); };
    co_return co_await run_blocking(world_, std::move(work));
  }

  World& world_;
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
     .choices = {"error", "empty"}}};

Result<std::unique_ptr<Store>> open(World& world, const StoreSpec& spec) {
  const OptionReader options(spec, kOptions);
  TreeOptions tree;
  const std::string root = world.disk().resolve(spec.prefix);
  tree.root = root == "/" ? "" : root;
  GODWIT_TRY(const std::string fsync, options.choice("fsync"));
  GODWIT_TRY(const std::string links, options.choice("symlinks"));
  GODWIT_TRY(const std::string odd_names, options.choice("odd_names"));
  GODWIT_TRY(const std::string missing, options.choice("missing"));
  tree.fsync = fsync == "always" ? Fsync::always : fsync == "batch" ? Fsync::batch : Fsync::never;
  tree.symlinks = links == "skip"     ? SymlinkPolicy::skip
                  : links == "follow" ? SymlinkPolicy::follow
                                      : SymlinkPolicy::error;
  tree.odd_names = odd_names == "skip" ? OddNames::skip : OddNames::error;
  tree.missing = missing == "empty" ? MissingRoot::empty : MissingRoot::error;
  return std::make_unique<FileStore>(world, tree, "file://" + spec.prefix);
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
