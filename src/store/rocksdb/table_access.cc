#include "store/rocksdb/table_access.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/receive.h"

namespace godwit::rocks {

Task<PendingBody> TableAccess::receive(const Context& context, Upload upload) const {
  PendingBody pending;
  const Result<void> received = co_await receive_into(context, pending, upload);
  if (received) co_return pending;
  if (!pending.marked) co_return fail(Error(received.error()));
  auto discard = [pending =
                      std::move(pending)](const std::shared_ptr<Tables>& tables) -> Result<void> {
    tables->bodies.discard(pending);
    return {};
  };
  (void)co_await run(std::move(discard));
  co_return fail(Error(received.error()));
}

Task<void> TableAccess::receive_into(const Context& context, PendingBody& pending,
                                     Upload upload) const {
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
    auto append = [&pending,
                   chunk = std::move(chunk)](const std::shared_ptr<Tables>& tables) mutable {
      return tables->bodies.append(pending, std::move(chunk));
    };
    GODWIT_CO_CHECK(co_await run(std::move(append)));
  }
  if (upload.body == nullptr) co_return Result<void>();
  co_return co_await expect_end(upload);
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
