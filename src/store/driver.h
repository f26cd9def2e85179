#pragma once

#include <string>
#include <utility>

#include "store/store.h"

namespace godwit {

/// Base class for store backends.
class Driver : public Store {
 protected:
  /// Returns `result`, with the store, operation and key added to any error.
  template <class T>
  [[nodiscard]] Result<T> located(Result<T> result, const char* operation,
                                  const std::string& key) const {
    if (!result) return fail(std::move(result).error().at(location_of(*this, operation, key)));
    return result;
  }

  /// Fails if `context` is cancelled or past its deadline, or if `key` is invalid for this store.
  [[nodiscard]] Result<void> check_call(const Context& context, const char* operation,
                                        const std::string& key) const {
    GODWIT_CHECK(located(context.check(), operation, key));
    const auto check_path = capabilities().check_path;
    return located(check_path != nullptr ? check_path(key) : check_key(key), operation, key);
  }
};

/// Awaits `task` and adds the location `where` to any error.
template <class R>
[[nodiscard]] asio::awaitable<R> located(asio::awaitable<R> task, Where where) {
  R result = co_await std::move(task);
  if (!result) co_return fail(std::move(result).error().at(std::move(where)));
  co_return result;
}

/// Implements `Multipart::copy_part` by reading the source and uploading the data.
[[nodiscard]] Task<PartInfo> put_copied_part(const Context& context, Multipart& target,
                                             const UploadId& upload, PartPosition position,
                                             const CopySource& source);

}  // namespace godwit
