#pragma once

namespace godwit {

/// Prints "godwit: FILE:LINE: assertion failed: CONDITION" to stderr, and aborts. Thread-safe.
[[noreturn, gnu::cold]] void assertion_failed(const char* condition, const char* file,
                                              int line) noexcept;

}  // namespace godwit

/// Stops the process if the condition is false, before a bug can write a wrong state. Active in
/// every build, so the condition must be cheap and free of side effects.
///
/// Never assert on input from a client, a store, a peer or a disk: such input gets an `Error`.
#define GODWIT_ASSERT(...) \
  ((__VA_ARGS__) ? void() : ::godwit::assertion_failed(#__VA_ARGS__, __FILE__, __LINE__))
