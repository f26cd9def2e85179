#pragma once

#include <cstdint>

#include "store/store.h"

namespace godwit::transfer {

/// Uploads one part by calling `send`, which returns Task<PartInfo>. Makes up to three attempts on
/// retryable errors, with pauses, and counts the retries in `retries`.
template <class Send>
[[nodiscard]] Task<PartInfo> send_with_tries(const Context& context, Send& send,
                                             std::uint64_t& retries) {
  constexpr std::size_t kMaxPartAttempts = 3;
  constexpr Duration kPause = std::chrono::milliseconds(200);
  for (std::size_t tries = 1;; ++tries) {
    Result<PartInfo> part = co_await send();
    if (part || part.error().retry() == Retry::never || tries == kMaxPartAttempts) co_return part;
    ++retries;
    GODWIT_CO_CHECK(co_await context.sleep(kPause * tries));
  }
}

}  // namespace godwit::transfer
