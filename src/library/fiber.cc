#include "library/fiber.h"

#include <cxxabi.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstdint>
#include <system_error>
#include <utility>

#include "godwit/units.h"

#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#elif __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#endif

namespace godwit::library {
namespace {

/// Only the pages that a fiber touches use memory.
constexpr std::size_t kStackSize = kMiB;
/// Makes an overflow crash. A multiple of every page size.
constexpr std::size_t kGuardSize = 64 * kKiB;
constexpr std::size_t kMaxIdleStacksPerThread = 64;

}  // namespace

void Fiber::Unmap::operator()(void* stack) const { ::munmap(stack, kGuardSize + kStackSize); }

std::vector<Fiber::Stack>& Fiber::idle_stacks() {
  thread_local std::vector<Stack> stacks;
  return stacks;
}

Result<std::unique_ptr<Fiber>> Fiber::create(std::move_only_function<void()> body) {
  Stack stack;
  if (std::vector<Stack>& idle = idle_stacks(); !idle.empty()) {
    stack = std::move(idle.back());
    idle.pop_back();
  } else {
    void* const mapped = ::mmap(nullptr, kGuardSize + kStackSize, PROT_READ | PROT_WRITE,
                                MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (mapped != MAP_FAILED) stack.reset(mapped);
    if (!stack || ::mprotect(mapped, kGuardSize, PROT_NONE) != 0) {
      return fail(
          Error(Code::limit_exceeded, "cannot allocate the stack of an asynchronous call: " +
                                          std::generic_category().message(errno))
              .with(Retry::later)
              .with_hint("start fewer calls at once, or raise vm.max_map_count"));
    }
  }
  return std::unique_ptr<Fiber>(new Fiber(std::move(stack), std::move(body)));
}

Fiber::Fiber(Stack stack, std::move_only_function<void()> body)
    : stack_(std::move(stack)), body_(std::move(body)) {
  const int saved = ::getcontext(&own_);
  GODWIT_ASSERT(saved == 0);
  own_.uc_stack.ss_sp = static_cast<std::byte*>(stack_.get()) + kGuardSize;
  own_.uc_stack.ss_size = kStackSize;
  own_side_ = {.bottom = own_.uc_stack.ss_sp, .size = kStackSize};
#if __has_feature(address_sanitizer)
  __asan_unpoison_memory_region(own_side_.bottom, kStackSize);
#elif __has_feature(thread_sanitizer)
  own_side_.state = __tsan_create_fiber(0);
#endif
  // makecontext passes only arguments of the size of an int.
  const auto address = std::uint64_t{reinterpret_cast<std::uintptr_t>(this)};
  ::makecontext(&own_, reinterpret_cast<void (*)()>(&Fiber::enter), 2,
                static_cast<unsigned>(address >> 32), static_cast<unsigned>(address));
}

Fiber::~Fiber() {
  GODWIT_ASSERT(has_ended_);
#if __has_feature(thread_sanitizer)
  __tsan_destroy_fiber(own_side_.state);
#endif
  if (idle_stacks().size() < kMaxIdleStacksPerThread) idle_stacks().push_back(std::move(stack_));
}

void Fiber::enter(unsigned high, unsigned low) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  Fiber& fiber = *reinterpret_cast<Fiber*>(std::uint64_t{high} << 32 | low);
#if __has_feature(address_sanitizer)
  __sanitizer_finish_switch_fiber(nullptr, &fiber.caller_side_.bottom, &fiber.caller_side_.size);
#endif
  fiber.body_();
  fiber.has_ended_ = true;
  fiber.yield();
}

void Fiber::resume() {
  GODWIT_ASSERT(!has_ended_);
  // The runtime keeps the exceptions per thread, but a fiber may yield in a handler or a
  // destructor.
  auto& of_thread = *reinterpret_cast<Exceptions*>(abi::__cxa_get_globals());
  std::swap(of_thread, exceptions_);
#if __has_feature(address_sanitizer)
  __sanitizer_start_switch_fiber(&caller_side_.state, own_side_.bottom, own_side_.size);
#elif __has_feature(thread_sanitizer)
  caller_side_.state = __tsan_get_current_fiber();
  __tsan_switch_to_fiber(own_side_.state, 0);
#endif
  const int switched = ::swapcontext(&caller_, &own_);
#if __has_feature(address_sanitizer)
  __sanitizer_finish_switch_fiber(caller_side_.state, nullptr, nullptr);
#endif
  GODWIT_ASSERT(switched == 0);
  std::swap(of_thread, exceptions_);
}

void Fiber::yield() {
#if __has_feature(address_sanitizer)
  __sanitizer_start_switch_fiber(has_ended_ ? nullptr : &own_side_.state, caller_side_.bottom,
                                 caller_side_.size);
#elif __has_feature(thread_sanitizer)
  __tsan_switch_to_fiber(caller_side_.state, 0);
#endif
  const int switched = ::swapcontext(&own_, &caller_);
#if __has_feature(address_sanitizer)
  __sanitizer_finish_switch_fiber(own_side_.state, &caller_side_.bottom, &caller_side_.size);
#endif
  GODWIT_ASSERT(switched == 0);
}

}  // namespace godwit::library
