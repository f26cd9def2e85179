#pragma once

#include <ucontext.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "base/result.h"

namespace godwit::library {

/// A function with its own stack, which can pause at any depth of calls.
/// Thread safety: one call at a time. Each `resume` may come from a different thread.
class Fiber {
 public:
  /// `body` must not throw. Errors: limit_exceeded if no stack can be mapped.
  [[nodiscard]] static Result<std::unique_ptr<Fiber>> create(std::move_only_function<void()> body);
  Fiber(Fiber&&) = delete;
  /// REQUIRES: `has_ended`.
  ~Fiber();

  /// Runs the body until it yields or ends.
  void resume();
  /// Returns from `resume`. REQUIRES: called by the body.
  void yield();
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  struct Unmap {
    void operator()(void* stack) const;
  };
  using Stack = std::unique_ptr<void, Unmap>;
  /// The exceptions that are being handled and thrown. Source: Itanium C++ ABI, section 2.2.2.
  struct Exceptions {
    void* caught = nullptr;
    unsigned uncaught = 0;
  };
  /// What the sanitizers need to know about one side of a switch.
  struct Side {
    const void* bottom = nullptr;
    std::size_t size = 0;
    void* state = nullptr;
  };

  Fiber(Stack stack, std::move_only_function<void()> body);
  static std::vector<Stack>& idle_stacks();
  static void enter(unsigned high, unsigned low);

  Stack stack_;
  std::move_only_function<void()> body_;
  ucontext_t own_{};
  ucontext_t caller_{};
  Side own_side_;
  Side caller_side_;
  Exceptions exceptions_;
  bool has_ended_ = false;
};

}  // namespace godwit::library
