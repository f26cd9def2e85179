#include "store/file/file_reader.h"

#include <utility>

#include "base/checksum.h"
#include "store/errors.h"
#include "store/etag.h"
#include "store/file/file_key.h"
#include "store/traffic.h"

namespace godwit::file {

/// An object opened for reading.
struct FileReader::OpenObject {
  ObjectInfo info;
  FileStat stat;
  std::shared_ptr<File> file;  // null if `head` is the whole file, verified to be unchanged
  std::string head;            // the whole of a small file, or the start of a larger file
  bool may_grow = true;        // the file may be a log, so its body needs a hash
  std::shared_ptr<const Tree> cached_in;  // set if `Disk::read_cached` works for the file
};

namespace {

using OpenObject = FileReader::OpenObject;

/// Maximum size and timeout of one read of a body, which has no deadline of its own.
constexpr std::size_t kMaxBodyRead = kMiB;
constexpr Duration kBodyReadTimeout = std::chrono::seconds(60);
/// A task that reads many cached objects lets other tasks run after this many.
constexpr std::uint64_t kReadsPerTurn = 32;
/// The memory of a remembered file, apart from its key and its record.
constexpr Bytes kBytesPerKnownFile = 192;

Result<std::unique_ptr<OpenObject>> inspect_file(const Tree& tree, const std::string& key) {
  auto object = std::make_unique<OpenObject>();
  GODWIT_TRY(object->info, tree.info(key, &object->stat));
  return object;
}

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
    if (object_->may_grow) seen_.update(into.first(count));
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
    const std::size_t size = std::min(into.size(), kMaxBodyRead);
    const Tree* const tree = object_->cached_in.get();
    is_cached_ =
        is_cached_ && tree != nullptr && !threads_.is_changing(where_.key) &&
        tree->disk().read_cached(tree->path_of(where_.key), object_->stat, at, into.first(size));
    if (is_cached_) {
      co_await asio::post(world_.executor(), asio::use_awaitable);  // lets other tasks run
      co_return size;
    }
    // The job reads into a buffer of its own, because an abandoned job outlives `into`.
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
    if (!object_->may_grow) co_return changed();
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
  bool is_cached_ = true;  // no read has missed the page cache
  Xxh128 seen_;            // hash of the bytes read so far
};

}  // namespace

Task<ObjectInfo> FileReader::head(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const auto object, co_await open(context, key, Wanted::metadata));
  co_return std::move(object->info);
}

Task<GetResult> FileReader::get(const Context& context, const std::string& key,
                                const GetOptions& options) {
  GODWIT_CO_TRY(auto object, co_await open(context, key, Wanted::data));
  if (!options.if_match.empty() && options.if_match != object->info.etag)
    co_return version_mismatch();
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, object->info.size));
  Result<GetResult> result(std::in_place, std::move(object->info));
  if (!object->file) {
    object->head.erase(0, range.offset).resize(range.size);
    result->body = std::make_unique<MemoryBody>(std::move(object->head));
    co_return result;
  }
  // The first append to a client's object changes its ETag, so a retry treats the file as a log.
  object->may_grow = !uses_caches_ || !ContentEtag::parse(result->info.etag);
  result->is_local_file = true;
  result->body = std::make_unique<FileBody>(world_, threads_, std::move(object), range,
                                            location_of(store_, "get", key));
  co_return result;
}

Task<std::unique_ptr<OpenObject>> FileReader::open(const Context& context, const std::string& key,
                                                   Wanted wanted) {
  if (auto cached = open_cached(key, wanted)) {
    if (++cached_reads_ % kReadsPerTurn == 0)
      co_await asio::post(world_.executor(), asio::use_awaitable);
    co_return cached;
  }
  const WallTime read_at = world_.wall_now();
  auto work = [tree = tree_, key, wanted] {
    return wanted == Wanted::data ? open_file(*tree, key) : inspect_file(*tree, key);
  };
  GODWIT_CO_TRY(auto object, co_await threads_.run(context, reading_of(key), std::move(work)));
  // Health checks must reach the disk, and the sidecar of a version can change without its file.
  // The log reads its claim, which is empty, after each append.
  if (!uses_caches_ ||
      !(is_user_file(key) || (object->stat.size == 0 && key.starts_with(".godwit/log/"))))
    co_return object;
  const std::uint64_t device = object->stat.device;
  if (!has_cached_reads_.contains(device)) {
    auto probe = [tree = tree_, key] { return tree->disk().file_system(tree->path_of(key)); };
    const auto system = co_await threads_.run(context, {}, std::move(probe));
    if (!system) co_return object;  // the file is escaped or gone, so the next read asks again
    has_cached_reads_[device] = system->has_cached_reads;
  }
  if (has_cached_reads_.at(device)) {
    object->cached_in = tree_;
    remember(*object, read_at);
  }
  co_return object;
}

std::unique_ptr<OpenObject> FileReader::open_cached(const std::string& key, Wanted wanted) {
  if (uses_caches_ && world_.mono_now() >= expires_) use_caches();
  const auto known = known_.find(key);
  // A read must not overtake an abandoned write. And if a write removed the file during the read,
  // the event loop would have to free the file's blocks.
  if (known == known_.end() || threads_.is_changing(key)) return nullptr;
  const FileStat& stat = known->second.stat;
  if (wanted == Wanted::data && stat.size > kMaxSingleJobSize) return nullptr;
  auto object = std::make_unique<OpenObject>();
  if (wanted == Wanted::data) object->head.resize(stat.size);
  const MutableByteSpan space = std::as_writable_bytes(std::span(object->head));
  if (!tree_->disk().read_cached(tree_->path_of(key), stat, 0, space)) {
    forget(key);
    return nullptr;
  }
  Record record = decode(known->second.record).value();
  object->info = {key, stat.size, std::move(record.content_etag), stat.modified,
                  std::move(record.metadata)};
  object->info.permissions = stat.permissions;
  return object;
}

void FileReader::remember(const OpenObject& object, WallTime read_at) {
  const ObjectInfo& info = object.info;
  forget(info.key);
  const WallTime changed = object.stat.changed;
  // Old file systems count whole seconds.
  const bool is_coarse = changed == std::chrono::floor<std::chrono::seconds>(changed);
  const Duration min_age = kMinFileAge + std::chrono::seconds(is_coarse ? 1 : 0);
  if (changed > read_at - min_age || used_ >= kCapacity || is_doubtful(info.etag)) return;
  Known known{object.stat, encode({.metadata = info.metadata, .content_etag = info.etag})};
  known.record.shrink_to_fit();
  used_ += kBytesPerKnownFile + info.key.size() + known.record.size();
  known_.emplace(info.key, std::move(known));
}

void FileReader::forget(const std::string& key) {
  if (const auto known = known_.extract(key))
    used_ -= kBytesPerKnownFile + key.size() + known.mapped().record.size();
}

void FileReader::use_caches() {
  uses_caches_ = true;
  has_cached_reads_.clear();
  known_.clear();
  used_ = 0;
  expires_ = world_.mono_now() + kMaxAge;
}

}  // namespace godwit::file
