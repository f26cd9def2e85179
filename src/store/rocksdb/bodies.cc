#include "store/rocksdb/bodies.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/bytes.h"

namespace godwit::rocks {
namespace {

constexpr std::uint64_t kReserve = 1024;
/// Bodies up to this many chunks are erased row by row, because range deletions slow down reads.
constexpr std::uint32_t kFewChunks = 16;

std::uint32_t chunks_of(Bytes size) {
  return static_cast<std::uint32_t>((size + kChunk - 1) / kChunk);
}

void erase_chunks(kv::Batch& batch, const Extent& extent) {
  const std::uint32_t count = chunks_of(extent.size);
  if (count > kFewChunks) {
    batch.erase_range(chunk_row(extent.number, 0), chunk_row(extent.number + 1, 0));
    return;
  }
  for (std::uint32_t i = 0; i < count; ++i) batch.erase(chunk_row(extent.number, i));
}

}  // namespace

Result<void> Bodies::sweep() {
  GODWIT_TRY(const auto numbers, database_.get(kNumbersRow));
  if (numbers) {
    GODWIT_TRY(next_, decode_number(*numbers));
  }
  reserved_ = next_;
  const kv::Range range{
      .first = kUnowned, .end = prefix_upper_bound(kUnowned), .max_rows = kRowsPerBatch};
  for (;;) {
    GODWIT_TRY(const std::vector<kv::Row> rows, database_.scan(range));
    if (rows.empty()) return {};
    kv::Batch batch;
    for (const kv::Row& row : rows) {
      const std::uint64_t number = number_of_unowned(row.key);
      batch.erase_range(chunk_row(number, 0), chunk_row(number + 1, 0));
      batch.erase(row.key);
    }
    GODWIT_CHECK(database_.write(batch, kv::Durability::later));
  }
}

Result<void> Bodies::number(PendingBody& pending) {
  if (pending.extent.number != 0) return {};
  const std::lock_guard lock(numbers_);
  if (next_ == reserved_) {
    // Reserve more body IDs. No fsync: a crash that loses this write loses all uses of the IDs too.
    kv::Batch batch;
    batch.put(kNumbersRow, encode_number(reserved_ + kReserve));
    GODWIT_CHECK(database_.write(batch, kv::Durability::later));
    reserved_ += kReserve;
  }
  pending.extent.number = next_++;
  return {};
}

Result<void> Bodies::append(PendingBody& pending, std::string bytes) {
  if (!pending.last.empty()) {
    GODWIT_CHECK(number(pending));
    kv::Batch batch;
    if (!pending.marked) batch.put(unowned_row(pending.extent.number), {});
    batch.put(chunk_row(pending.extent.number, chunks_of(pending.extent.size) - 1),
              std::move(pending.last));
    pending.last.clear();
    pending.marked = true;
    GODWIT_CHECK(database_.write(batch, kv::Durability::later));
  }
  pending.extent.size += bytes.size();
  pending.last = std::move(bytes);
  return {};
}

Result<void> Bodies::finish(kv::Batch& batch, PendingBody& pending) {
  GODWIT_CHECK(number(pending));
  if (!pending.last.empty()) {
    batch.put(chunk_row(pending.extent.number, chunks_of(pending.extent.size) - 1),
              std::move(pending.last));
  }
  if (pending.marked) batch.erase(unowned_row(pending.extent.number));
  return {};
}

void Bodies::discard(const PendingBody& pending) {
  if (pending.marked) free({pending.extent});
}

void Bodies::discard_later(const PendingBody& pending) {
  const std::lock_guard lock(pins_);
  if (pending.marked) left_.push_back(pending.extent);
}

void Bodies::disown(kv::Batch& batch, const std::vector<Extent>& extents) {
  for (const Extent& extent : extents) batch.put(unowned_row(extent.number), {});
}

void Bodies::retire(const std::vector<Extent>& extents) {
  std::vector<Extent> unread;
  {
    const std::lock_guard lock(pins_);
    unread.swap(left_);
    for (const Extent& extent : extents) {
      const auto found = pinned_.find(extent.number);
      if (found == pinned_.end()) {
        unread.push_back(extent);
      } else {
        found->second.retired = true;
      }
    }
  }
  free(unread);
}

void Bodies::free(const std::vector<Extent>& extents) {
  if (extents.empty()) return;
  kv::Batch batch;
  for (const Extent& extent : extents) {
    erase_chunks(batch, extent);
    batch.erase(unowned_row(extent.number));
  }
  (void)database_.write(batch, kv::Durability::later);
}

void Bodies::pin(const std::vector<Extent>& extents) {
  const std::lock_guard lock(pins_);
  for (const Extent& extent : extents) ++pinned_[extent.number].readers;
}

void Bodies::unpin(const std::vector<Extent>& extents) {
  const std::lock_guard lock(pins_);
  for (const Extent& extent : extents) {
    const auto found = pinned_.find(extent.number);
    if (--found->second.readers > 0) continue;
    if (found->second.retired) left_.push_back(extent);
    pinned_.erase(found);
  }
}

Result<std::string> Bodies::chunk(const Extent& extent, std::uint32_t index) {
  GODWIT_TRY(auto bytes, database_.get(chunk_row(extent.number, index)));
  const Bytes size = std::min<Bytes>(kChunk, extent.size - index * kChunk);
  if (bytes && bytes->size() == size) return *std::move(bytes);
  return fail(Code::corrupted,
              fmt::format("chunk {} of body {} is missing or truncated", index, extent.number));
}

}  // namespace godwit::rocks
