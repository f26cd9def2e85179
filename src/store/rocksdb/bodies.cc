#include "store/rocksdb/bodies.h"

#include <algorithm>
#include <utility>

namespace godwit::rocks {
namespace {

constexpr std::uint64_t kReserve = 1024;
/// Bodies up to this many chunks are erased row by row, because range deletions slow down reads.
constexpr std::uint32_t kFewChunks = 16;

std::uint32_t chunks_of(Bytes size) {
  return static_cast<std::uint32_t>((size + kChunk - 1) / kChunk);
}

void erase_chunks(kv::Batch& batch, const Run& run) {
  const std::uint32_t count = chunks_of(run.size);
  if (count > kFewChunks) {
    batch.erase_range(chunk_row(run.number, 0), chunk_row(run.number + 1, 0));
    return;
  }
  for (std::uint32_t i = 0; i < count; ++i) batch.erase(chunk_row(run.number, i));
}

}  // namespace

Result<void> Bodies::sweep() {
  GODWIT_TRY(const auto numbers, database_.get(kNumbersRow));
  if (numbers) {
    GODWIT_TRY(next_, decode_number(*numbers));
  }
  reserved_ = next_;
  kv::Range range;
  range.first = kUnowned;
  range.end = prefix_end(kUnowned);
  range.most = kRowsPerBatch;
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

Result<void> Bodies::number(StagedUpload& staged) {
  if (staged.run.number != 0) return {};
  const std::lock_guard lock(numbers_);
  if (next_ == reserved_) {
    // No sync is needed: a power loss that drops the reservation also drops all later writes.
    kv::Batch batch;
    batch.put(kNumbersRow, encode_number(reserved_ + kReserve));
    GODWIT_CHECK(database_.write(batch, kv::Durability::later));
    reserved_ += kReserve;
  }
  staged.run.number = next_++;
  return {};
}

Result<void> Bodies::append(StagedUpload& staged, std::string bytes) {
  if (!staged.last.empty()) {
    GODWIT_CHECK(number(staged));
    kv::Batch batch;
    if (!staged.marked) batch.put(unowned_row(staged.run.number), {});
    batch.put(chunk_row(staged.run.number, chunks_of(staged.run.size) - 1), std::move(staged.last));
    staged.last.clear();
    staged.marked = true;
    GODWIT_CHECK(database_.write(batch, kv::Durability::later));
  }
  staged.run.size += bytes.size();
  staged.last = std::move(bytes);
  return {};
}

Result<void> Bodies::finish(kv::Batch& batch, StagedUpload& staged) {
  GODWIT_CHECK(number(staged));
  if (!staged.last.empty()) {
    batch.put(chunk_row(staged.run.number, chunks_of(staged.run.size) - 1), std::move(staged.last));
  }
  if (staged.marked) batch.erase(unowned_row(staged.run.number));
  return {};
}

void Bodies::discard(const StagedUpload& staged) {
  if (staged.marked) free({staged.run});
}

void Bodies::disown(kv::Batch& batch, const std::vector<Run>& runs) {
  for (const Run& run : runs) batch.put(unowned_row(run.number), {});
}

void Bodies::retire(const std::vector<Run>& runs) {
  std::vector<Run> unread;
  {
    const std::lock_guard lock(pins_);
    unread.swap(left_);
    for (const Run& run : runs) {
      const auto found = pinned_.find(run.number);
      if (found == pinned_.end()) {
        unread.push_back(run);
      } else {
        found->second.retired = true;
      }
    }
  }
  free(unread);
}

void Bodies::free(const std::vector<Run>& runs) {
  if (runs.empty()) return;
  kv::Batch batch;
  for (const Run& run : runs) {
    erase_chunks(batch, run);
    batch.erase(unowned_row(run.number));
  }
  (void)database_.write(batch, kv::Durability::later);
}

void Bodies::pin(const std::vector<Run>& runs) {
  const std::lock_guard lock(pins_);
  for (const Run& run : runs) ++pinned_[run.number].readers;
}

void Bodies::unpin(const std::vector<Run>& runs) {
  const std::lock_guard lock(pins_);
  for (const Run& run : runs) {
    const auto found = pinned_.find(run.number);
    if (--found->second.readers > 0) continue;
    if (found->second.retired) left_.push_back(run);
    pinned_.erase(found);
  }
}

Result<std::string> Bodies::chunk(const Run& run, std::uint32_t index) {
  GODWIT_TRY(auto bytes, database_.get(chunk_row(run.number, index)));
  const Bytes size = std::min<Bytes>(kChunk, run.size - index * kChunk);
  if (bytes && bytes->size() == size) return *std::move(bytes);
  return fail(Code::corrupted, "chunk " + std::to_string(index) + " of body " +
                                   std::to_string(run.number) + " is missing or truncated");
}

}  // namespace godwit::rocks
