#pragma once

#include <string>
#include <utility>

#include "store/store.h"

namespace godwit {

/// Base class for store backends. `placed` adds the store, operation and key to an error.
class Driver : public Store {
 protected:
  template <class T>
  [[nodiscard]] Result<T> placed(Result<T> result, const char* operation,
                                 const std::string& key) const {
    if (!result) return fail(std::move(result).error().at(location_of(*this, operation, key)));
    return result;
  }
};

/// Awaits `task` and adds the location `place` to any error.
template <class R>
[[nodiscard]] asio::awaitable<R> placed(asio::awaitable<R> task, Where place) {
  R result = co_await std::move(task);
  if (!result) co_return fail(std::move(result).error().at(std::move(place)));
  co_return result;
}

/// Implements `Multipart::copy_part` without server-side copy, by reading and re-uploading the
/// data.
[[nodiscard]] Task<PartInfo> put_copied_part(const Context& context, Multipart& target,
                                             const UploadId& upload, PartPosition place,
                                             const CopySource& source);

}  // namespace godwit
