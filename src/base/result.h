#pragma once

#include <expected>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "godwit/error.h"

namespace godwit {

/// An error that ordinary work produces often, such as an absent object or an ended wait. Its
/// copies allocate nothing until they change. Create it once with `new`, and never delete it.
class ExpectedError {
 public:
  ExpectedError(Code code, std::string message);
  [[nodiscard]] std::unexpected<Error> fail() const { return std::unexpected(error_); }

 private:
  Error error_;
};

/// Builds an error result: `return fail(Code::invalid_argument, "part size is 0");`
/// Marked cold so that the compiler moves error paths out of the hot code.
template <class... Args>
[[nodiscard, gnu::cold]] std::unexpected<Error> fail(Args&&... args) {
  return std::unexpected<Error>(std::in_place, std::forward<Args>(args)...);
}
[[nodiscard, gnu::cold]] inline std::unexpected<Error> fail(Error&& error) {
  return std::unexpected<Error>(std::move(error));
}

/// Like `fail`, but wraps an existing error of any type. Used by the GODWIT_TRY macros below.
template <class E>
[[nodiscard, gnu::cold]] std::unexpected<std::remove_cvref_t<E>> unexpected_of(E&& error) {
  return std::unexpected<std::remove_cvref_t<E>>(std::forward<E>(error));
}

}  // namespace godwit

#define GODWIT_CONCAT_INNER(a, b) a##b
#define GODWIT_CONCAT(a, b) GODWIT_CONCAT_INNER(a, b)

/// `GODWIT_TRY(auto page, parse(text));` declares `page`, or returns the error from `parse`.
/// Use the CO_ variants inside a coroutine, where `expression` may start with co_await.
#define GODWIT_TRY_WITH(keyword, temporary, declaration, expression)             \
  auto temporary = (expression);                                                 \
  if (!temporary) keyword ::godwit::unexpected_of(std::move(temporary).error()); \
  declaration = *std::move(temporary)
#define GODWIT_TRY(declaration, expression) \
  GODWIT_TRY_WITH(return, GODWIT_CONCAT(try_, __LINE__), declaration, expression)
#define GODWIT_CO_TRY(declaration, expression) \
  GODWIT_TRY_WITH(co_return, GODWIT_CONCAT(try_, __LINE__), declaration, expression)

/// Like GODWIT_TRY, for a `Result<void>` or when the value is not needed.
#define GODWIT_CHECK_WITH(keyword, temporary, expression) \
  if (auto temporary = (expression); !temporary)          \
  keyword ::godwit::unexpected_of(std::move(temporary).error())
#define GODWIT_CHECK(expression) \
  GODWIT_CHECK_WITH(return, GODWIT_CONCAT(try_, __LINE__), expression)
#define GODWIT_CO_CHECK(expression) \
  GODWIT_CHECK_WITH(co_return, GODWIT_CONCAT(try_, __LINE__), expression)
