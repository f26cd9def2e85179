#include "replica/copy/spool.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "store/disk_reserve.h"
#include "world/disk.h"

namespace godwit::replica {
namespace {

/// Timeouts of one call to the disk. A client waits for the writes, so they give up early.
constexpr Duration kSpoolWriteTimeout = std::chrono::seconds(1);
constexpr Duration kSpoolReadTimeout = std::chrono::seconds(5);

/// Returns the space that the first `size` bytes of a body take in the file.
Bytes spooled_size(Bytes size) {
  return size + (size + Spool::kChunkSize - 1) / Spool::kChunkSize * coding::kChunkOverhead;
}

}  // namespace

class SpoolFile {
 public:
  SpoolFile(World& world, Bulkhead threads, std::shared_ptr<Bytes> total, Bytes size)
      : world_(world), threads_(std::move(threads)), space_(std::move(total), size), size_(size) {}
  SpoolFile(SpoolFile&&) = delete;
  /// Closing frees the file's blocks, which can take long.
  ~SpoolFile() {
    world_.post_blocking([handle = std::move(handle_)] {});
  }

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] Bytes room() const { return size_ - used_; }
  /// Returns the offset of a new range.
  Bytes allocate(Bytes size) {
    GODWIT_ASSERT(size <= room());
    return std::exchange(used_, used_ + size);
  }

  /// Creates the file, unless an earlier or a concurrent call does so.
  Task<void> open(std::string directory, Bytes min_free) {
    if (is_open_) co_return Result<void>();
    auto create = [&disk = world_.disk(), handle = handle_, directory = std::move(directory),
                   min_free]() -> Result<void> {
      const std::scoped_lock lock(handle->creation);
      if (handle->file) return {};
      const Result<DiskSpace> space = disk.space(directory);
      if (space && space->free < min_free) return fail(Code::no_space, "data_dir is nearly full");
      GODWIT_TRY(handle->file, disk.open_unnamed(directory));
      return {};
    };
    const Context limited = Context(world_).with_timeout(kSpoolWriteTimeout);
    const BlockingCall call{.traffic = Traffic::writes};
    GODWIT_CO_CHECK(co_await threads_.run(limited, call, std::move(create)));
    is_open_ = true;
    co_return Result<void>();
  }

  /// Calls `work` with the file, on another thread.
  template <class F>
  asio::awaitable<std::invoke_result_t<F&, File&>> run(Traffic traffic, F work) {
    GODWIT_ASSERT(is_open_);
    const Context limited = Context(world_).with_timeout(
        traffic == Traffic::writes ? kSpoolWriteTimeout : kSpoolReadTimeout);
    const BlockingCall call{.traffic = traffic};
    auto job = [handle = handle_, work = std::move(work)] { return work(*handle->file); };
    co_return co_await threads_.run(limited, call, std::move(job));
  }

 private:
  /// The state that jobs share.
  struct Handle {
    std::mutex creation;
    std::unique_ptr<File> file;
  };

  World& world_;
  Bulkhead threads_;
  BodyReservation space_;
  const Bytes size_;
  Bytes used_ = 0;
  bool is_open_ = false;
  std::shared_ptr<Handle> handle_ = std::make_shared<Handle>();
};

Spool::Spool(std::shared_ptr<SpoolFile> file, Bytes size)
    : file_(std::move(file)), offset_(file_->allocate(spooled_size(size))), size_(size) {
  // The key encrypts only this body, so a chunk's number suffices as its nonce.
  file_->world().fill_secure_random(key_.bytes);
}

asio::awaitable<void> Spool::append(ByteSpan bytes) {
  if (written_ + unwritten_.size() + bytes.size() > size_)
    status_ = fail(Code::invalid_argument, "the body is longer than its declared size");
  while (status_ && !bytes.empty()) {
    const Bytes chunk_size = std::min(kChunkSize, size_ - written_);
    const std::size_t count = std::min<std::size_t>(bytes.size(), chunk_size - unwritten_.size());
    unwritten_.reserve(chunk_size);
    unwritten_.append(as_text(bytes.first(count)));
    bytes = bytes.subspan(count);
    if (unwritten_.size() < chunk_size) break;
    auto write = [key = key_, index = written_ / kChunkSize,
                  offset = offset_ + spooled_size(written_),
                  chunk = std::exchange(unwritten_, {})](File& file) {
      std::string encrypted;
      encrypted.reserve(spooled_size(chunk.size()));
      coding::ChunkCipher(key, {}).encrypt({}, {index}, as_bytes(chunk), encrypted);
      return file.write_at(offset, as_bytes(encrypted));
    };
    status_ = co_await file_->run(Traffic::writes, std::move(write));
    written_ += chunk_size;
  }
}

Task<std::string> Spool::read_chunk(std::size_t index) const {
  const Bytes start = index * kChunkSize;
  GODWIT_ASSERT(written_ == size_ && start < size_);
  auto read = [key = key_, index, offset = offset_ + spooled_size(start),
               size = std::min(kChunkSize, size_ - start)](File& file) -> Result<std::string> {
    std::string encrypted(spooled_size(size), '\0');
    GODWIT_CHECK(file.read_at(offset, std::as_writable_bytes(std::span(encrypted))));
    std::string chunk;
    GODWIT_CHECK(coding::ChunkCipher(key, {}).decrypt({index}, as_bytes(encrypted), chunk));
    return chunk;
  };
  Result<std::string> chunk = co_await file_->run(Traffic::reads, std::move(read));
  if (chunk) co_return chunk;
  // The next attempt reads from a store, so no error of the disk is permanent.
  status_ =
      fail(Error(Code::unavailable, "cannot read a body in data_dir: " + chunk.error().message())
               .with(Retry::later)
               .with(Outcome::not_applied));
  co_return std::unexpected(status_.error());
}

Task<std::size_t> SpoolingBody::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
  co_await spool_.append(into.first(count));
  co_return count;
}

BodyReservation::BodyReservation(std::shared_ptr<Bytes> total, Bytes size)
    : total_(std::move(total)), size_(size) {
  *total_ += size_;
}

BodyReservation::~BodyReservation() {
  GODWIT_ASSERT(*total_ >= size_);
  *total_ -= size_;
}

std::shared_ptr<BodyReservation> BodySpace::reserve_entry(Bytes size) {
  if (*used_memory_ + size > limits_.memory) return nullptr;
  return std::make_shared<BodyReservation>(used_memory_, size);
}

std::shared_ptr<BodyReservation> BodySpace::reserve_body(Bytes size) {
  return *used_memory_ + size > limits_.memory / 2 ? nullptr : reserve_entry(size);
}

Task<std::shared_ptr<Spool>> BodySpace::open_spool(Bytes size) {
  if (size > limits_.disk) co_return nullptr;
  const Bytes needed = spooled_size(size);
  std::shared_ptr<SpoolFile> file = shared_file_.lock();
  if (!file || file->room() < needed) {
    const Bytes file_size = std::max(needed, kMinFileSize);
    if (*used_disk_ + file_size > limits_.disk) co_return nullptr;
    const Bytes room = file ? file->room() : 0;
    file = std::make_shared<SpoolFile>(world_, threads_, used_disk_, file_size);
    if (file_size - needed > room) shared_file_ = file;
  }
  auto spool = std::make_shared<Spool>(file, size);
  GODWIT_CO_CHECK(co_await file->open(directory_, *used_disk_ + DiskReserve::kMaxSize));
  co_return spool;
}

}  // namespace godwit::replica
