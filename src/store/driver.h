#pragma once

#include <string>
#include <utility>

#include "store/store.h"

namespace godwit {

/// A store that says of each failure where it was.
class Driver : public Store {
 protected:
  template <class T>
  [[nodiscard]] Result<T> placed(Result<T> result, const char* operation,
                                 const std::string& key) const {
    if (!result) return fail(std::move(result).error().at(location_of(*this, operation, key)));
    return result;
  }
};

/// What `task` yields; where it failed, `place` is said.
template <class R>
[[nodiscard]] asio::awaitable<R> placed(asio::awaitable<R> task, Where place) {
  R result = co_await std::move(task);
  if (!result) co_return fail(std::move(result).error().at(std::move(place)));
  co_return result;
}

/// `Multipart::copy_part` where no service moves the bytes: they are read here, and put.
[[nodiscard]] Task<PartInfo> put_copied_part(const Context& context, Multipart& target,
                                             const UploadId& upload, PartPlace place,
                                             const CopySource& source);

}  // namespace godwit
