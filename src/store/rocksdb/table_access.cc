#include "store/rocksdb/table_access.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "store/receive.h"

namespace godwit::rocks {

ReceivedBody::~ReceivedBody() {
  if (const auto open = tables.lock()) open->bodies.discard_later(pending);
}

Task<std::shared_ptr<ReceivedBody>> TableAccess::receive(const Context& context, Upload upload,
                                                         SpaceUse use) const {
  auto body = std::make_shared<ReceivedBody>();
  const Result<void> received = co_await receive_into(context, body, upload, use);
  if (received) co_return body;
  body.reset();
  if (upload.size > kChunk) {
    auto free_discarded = [](const std::shared_ptr<Tables>& tables) -> Result<void> {
      tables->bodies.retire({});
      return {};
    };
    const BlockingCall call{.traffic = Traffic::writes};
    std::ignore = co_await run(context, call, free_discarded);  // or else the next write does so
  }
  co_return fail(co_await reclaim_if_full(received.error()));
}

Task<void> TableAccess::receive_into(const Context& context, std::shared_ptr<ReceivedBody> body,
                                     Upload upload, SpaceUse use) const {
  const BlockingCall call{.traffic = Traffic::writes};
  PendingBody& pending = body->pending;
  for (Bytes left = upload.size; left > 0;) {
    const auto size = static_cast<std::size_t>(std::min<Bytes>(left, kChunk));
    GODWIT_CO_TRY(std::string chunk, co_await read_piece(upload, size));
    GODWIT_CO_CHECK(context.check());
    left -= size;
    if (pending.extent.size == 0) {
      pending.extent.size = size;
      pending.last = std::move(chunk);
      continue;
    }
    auto append = [body, use, left, chunk = std::move(chunk)](
                      const std::shared_ptr<Tables>& tables) mutable -> Result<void> {
      if (!body->pending.marked) GODWIT_CHECK(tables->reserve->check(use, left));
      GODWIT_CHECK(tables->reserve->take(use, kChunk));
      body->tables = tables;
      return tables->bodies.append(body->pending, std::move(chunk));
    };
    GODWIT_CO_CHECK(co_await run(context, call, std::move(append)));
  }
  if (upload.body == nullptr) co_return Result<void>();
  co_return co_await expect_end(upload);
}

asio::awaitable<Error> TableAccess::reclaim_if_full(Error error) const {
  if (error.code() != Code::no_space) co_return error;
  auto work = [](const std::shared_ptr<Tables>& tables) {
    return tables->database->reclaim_space();
  };
  // A job that outlasts the grace period continues by itself.
  const Context brief = Context(world_).with_timeout(Duration::zero());
  const BlockingCall call{.traffic = Traffic::writes};
  const Result<void> reclaimed = co_await run(brief, call, work);
  if (reclaimed || reclaimed.error().code() == Code::timed_out) co_return error;
  co_return std::move(error).with_context(reclaimed.error().message());
}

HeaderDefaults TableAccess::defaults() const {
  return {.now = world_.wall_now(), .token = fmt::format("r-{:016x}", world_.random())};
}

Task<void> TableAccess::close() {
  co_await threads_.join();
  auto work = [directory = std::exchange(directory_, nullptr)]() mutable -> Result<void> {
    directory.reset();
    return {};
  };
  co_return co_await threads_.run_to_end(Traffic::writes, std::move(work));
}

}  // namespace godwit::rocks
