#include "replica/copy/spool.h"

#include <algorithm>
#include <utility>

namespace godwit::replica {
namespace {

/// Timeouts of one call to the disk. A client waits for the writes, so they give up early.
constexpr Duration kSpoolWriteTimeout = std::chrono::seconds(1);
constexpr Duration kSpoolReadTimeout = std::chrono::seconds(5);

Xxh128Digest chunk_digest(std::string_view chunk) {
  Xxh128 hash;
  hash.update(as_bytes(chunk));
  return hash.finish();
}

}  // namespace

Spool::~Spool() { close(); }

/// Closing frees the file's blocks, which can take long.
void Spool::close() {
  if (file_) world_.post_blocking([file = std::exchange(file_, nullptr)] {});
}

Task<void> Spool::create(std::string directory, Bytes min_free) {
  auto open = [&disk = world_.disk(), directory = std::move(directory),
               min_free]() -> Result<std::unique_ptr<File>> {
    const Result<DiskSpace> space = disk.space(directory);
    if (space && space->free < min_free) return fail(Code::no_space, "data_dir is nearly full");
    return disk.open_unnamed(directory);
  };
  const Context limited = Context(world_).with_timeout(kSpoolWriteTimeout);
  const BlockingCall call{.traffic = Traffic::writes};
  GODWIT_CO_TRY(file_, co_await threads_.run(limited, call, std::move(open)));
  co_return Result<void>();
}

asio::awaitable<void> Spool::append(ByteSpan bytes) {
  while (file_ && !bytes.empty()) {
    const std::size_t count = std::min<std::size_t>(bytes.size(), kChunkSize - unwritten_.size());
    unwritten_.append(as_text(bytes.first(count)));
    bytes = bytes.subspan(count);
    const Bytes end = written_ + unwritten_.size();
    if (unwritten_.size() < kChunkSize && end < size_) break;
    auto write = [file = file_, offset = written_,
                  chunk = std::exchange(unwritten_, {})]() -> Result<Xxh128Digest> {
      GODWIT_CHECK(file->write_at(offset, as_bytes(chunk)));
      return chunk_digest(chunk);
    };
    const Context limited = Context(world_).with_timeout(kSpoolWriteTimeout);
    const BlockingCall call{.traffic = Traffic::writes};
    const Result<Xxh128Digest> digest = co_await threads_.run(limited, call, std::move(write));
    if (!digest) co_return close();
    digests_.push_back(*digest);
    written_ = end;
  }
}

Task<std::string> Spool::read_chunk(std::size_t index) const {
  GODWIT_ASSERT(is_complete());
  const Bytes offset = index * kChunkSize;
  auto read = [file = file_, offset, size = std::min(kChunkSize, size_ - offset),
               digest = digests_.at(index)]() -> Result<std::string> {
    std::string chunk(size, '\0');
    GODWIT_CHECK(file->read_at(offset, std::as_writable_bytes(std::span(chunk))));
    if (chunk_digest(chunk) != digest) return fail(Code::corrupted, "the data is damaged");
    return chunk;
  };
  const Context limited = Context(world_).with_timeout(kSpoolReadTimeout);
  const BlockingCall call;
  Result<std::string> chunk = co_await threads_.run(limited, call, std::move(read));
  if (chunk) co_return chunk;
  // The next attempt reads from a store, so no error of the disk is permanent.
  co_return fail(
      Error(Code::unavailable, "cannot read a body in data_dir: " + chunk.error().message())
          .with(Retry::later)
          .with(Outcome::not_applied));
}

}  // namespace godwit::replica
