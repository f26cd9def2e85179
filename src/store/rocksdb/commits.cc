#include "store/rocksdb/commits.h"

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

namespace godwit::rocks {
namespace {

/// Waits for the abandoned job of `call`, but not for unrelated jobs such as a compaction. The
/// bulkhead holds back a job with the same names for that long, and times it out now and then.
asio::awaitable<void> await_abandoned(const TableAccess& access, BlockingCall call) {
  const Context endless(access.world());
  const auto nothing = [] { return Result<void>(); };
  while (!co_await access.threads().run(endless, call, nothing)) {
  }
}

}  // namespace

struct Commits::Request {
  std::string name;
  Put put;
  std::shared_ptr<ReceivedBody> body;
  SpaceUse use;
  enum class Stage : std::uint8_t { queued, running, abandoned, done };
  Stage stage = Stage::queued;
  Result<PutResult> result = {};  ///< belongs to the batch's job until the stage is `done`
  ConditionVariable changed = {};
};

struct Commits::Batch {
  /// Commits the puts that the disk has room for, and sets all results. Blocks.
  void commit(Tables& tables) {
    std::vector<Request*> admitted;
    std::vector<Put> puts;
    for (const auto& request : requests) {
      const auto room = tables.reserve->take(request->use, request->body->pending.last.size());
      request->put.pending = request->body->claim();
      if (room) {
        admitted.push_back(request.get());
        puts.push_back(std::move(request->put));
      } else {
        tables.bodies.discard(request->put.pending);
        request->result = std::unexpected(room.error());
      }
    }
    std::vector<Result<PutResult>> results = tables.objects.commit(puts);
    for (std::size_t i = 0; i < results.size(); ++i) admitted[i]->result = std::move(results[i]);
    has_results = true;
  }

  void advance(Request::Stage stage) const {
    for (const auto& request : requests) {
      request->stage = stage;
      if (stage != Request::Stage::running) request->changed.notify_all();
    }
  }

  std::vector<std::shared_ptr<Request>> requests;
  bool has_results = false;
};

Commits::Commits(const TableAccess& access) : access_(access), writer_(access.world().executor()) {}

Task<PutResult> Commits::put(const Context& context, std::string name, Put put,
                             std::shared_ptr<ReceivedBody> body, SpaceUse use) {
  using enum Request::Stage;
  const auto request =
      std::make_shared<Request>(std::move(name), std::move(put), std::move(body), use);
  queue_.push_back(request);
  if (!std::exchange(is_writing_, true)) writer_.spawn(write_all());
  Result<void> waited =
      co_await request->changed.wait_until(context, [&] { return request->stage == done; });
  // Return only once the bulkhead has abandoned the batch, and so holds back later calls for the
  // key.
  const Context endless(context.world());
  while (request->stage == running) {
    impatient_.cancel();
    (co_await request->changed.wait(endless)).value();
  }
  if (request->stage == done) co_return std::move(request->result);
  std::erase(queue_, request);
  const Outcome outcome = request->stage == queued ? Outcome::not_applied : Outcome::unknown;
  co_return fail(std::move(waited).error().with_context("waiting for the disk").with(outcome));
}

asio::awaitable<void> Commits::write_all() {
  while (!queue_.empty()) {
    // Yield, so that the callers of the previous batch can wake up and add their next puts.
    co_await asio::post(access_.world().executor(), asio::use_awaitable);
    const auto batch = std::make_shared<Batch>();
    for (Bytes bytes = 0;
         !queue_.empty() && bytes < kMaxBatchBytes && batch->requests.size() < kMaxBatchPuts;) {
      bytes += queue_.front()->body->pending.last.size();
      batch->requests.push_back(std::move(queue_.front()));
      queue_.pop_front();
    }
    if (!batch->requests.empty()) co_await write(batch);
  }
  is_writing_ = false;
}

/// Writes one batch. A caller that gives up does not fail the other puts of its batch.
asio::awaitable<void> Commits::write(std::shared_ptr<Batch> batch) {
  using enum Request::Stage;
  BlockingCall call{.traffic = Traffic::writes, .if_abandoned = Outcome::unknown};
  for (const auto& request : batch->requests) call.names.push_back(request->name);
  auto work = [batch](const std::shared_ptr<Tables>& tables) -> Result<void> {
    batch->commit(*tables);
    return {};
  };
  impatient_ = CancelSource();
  const Context context = Context(access_.world()).with_cancel(impatient_.token());
  batch->advance(running);
  Result<void> written = co_await access_.run(context, call, std::move(work));
  if (!written && written.error().code() == Code::cancelled) {
    if (written.error().outcome() == Outcome::not_applied) {
      queue_.insert(queue_.begin(), batch->requests.begin(), batch->requests.end());
      co_return batch->advance(queued);
    }
    batch->advance(abandoned);
    co_await await_abandoned(access_, std::move(call));
    if (!batch->has_results) written = fail(Code::unavailable, "the database could not be opened");
  }
  if (!batch->has_results) {
    for (const auto& request : batch->requests) request->result = std::unexpected(written.error());
  }
  batch->advance(done);
}

}  // namespace godwit::rocks
