#include "store/rocksdb/commits.h"

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

namespace godwit::rocks {

struct Commits::Batch {
  explicit Batch(const asio::any_io_executor& executor) : written(executor) {}

  std::vector<Put> puts;
  Bytes bytes = 0;    // data that the puts hold in memory
  Outcomes outcomes;  // empty until the batch is written
  Signal written;
};

Commits::Commits(const TableAccess& access)
    : access_(access), next_(make_batch()), turn_(access.world().executor()) {}

std::shared_ptr<Commits::Batch> Commits::make_batch() const {
  return std::make_shared<Batch>(access_.world().executor());
}

Task<PutResult> Commits::put(Put put) {
  const std::shared_ptr<Batch> batch = next_;
  const std::size_t index = batch->puts.size();
  batch->bytes += put.pending.last.size();
  batch->puts.push_back(std::move(put));
  const bool full = batch->puts.size() == kMaxBatchPuts || batch->bytes >= kMaxBatchBytes;
  if (full) next_ = make_batch();
  // The caller that added the first put writes the batch on behalf of all callers.
  if (index == 0) co_await write(batch);
  while (batch->outcomes.empty()) co_await batch->written.wait();
  co_return std::move(batch->outcomes[index]);
}

asio::awaitable<void> Commits::write(std::shared_ptr<Batch> batch) {
  while (writing_) co_await turn_.wait();
  writing_ = true;
  // Yield, so that the callers of the previous batch can add their next puts to this batch.
  co_await asio::post(access_.world().executor(), asio::use_awaitable);
  if (next_ == batch) next_ = make_batch();
  const std::size_t count = batch->puts.size();
  auto work = [puts = std::move(batch->puts)](
                  const std::shared_ptr<Tables>& tables) mutable -> Result<Outcomes> {
    return tables->objects.commit(puts);
  };
  Result<Outcomes> outcomes = co_await access_.run(std::move(work));
  if (outcomes) {
    batch->outcomes = *std::move(outcomes);
  } else {
    batch->outcomes.assign(count, std::unexpected(outcomes.error()));
  }
  writing_ = false;
  batch->written.notify_all();
  turn_.notify_one();
}

}  // namespace godwit::rocks
