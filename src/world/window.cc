#include "world/window.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "world/signal.h"

namespace godwit {
namespace {

// Mean durations of an operation, as multiples of its duration without load.
constexpr double kNoQueueing = 1.25;
constexpr double kWantedQueueing = 1.5;
/// An operation may hold two connections or files, and several windows share a process.
constexpr std::size_t kOpenFilesPerSlot = 16;
/// A small operation that takes this long shows a queue in which later ones may time out. Their
/// repetitions would lengthen that queue, so the window shrinks at once, down to `kCongestedSize`.
constexpr Duration kCongestedDuration = std::chrono::seconds(10);
constexpr std::size_t kCongestedSize = 8;

/// The state of one call of Window::for_each.
struct WindowedCalls {
  Signal ended;
  std::size_t running = 0;
  std::deque<std::size_t> refused = {};  ///< the indices of the calls to repeat
  Result<void> result = {};
};

asio::awaitable<void> run_in_window(Window& window, std::size_t index, Bytes size, Task<void> work,
                                    WindowedCalls& calls) {
  ++calls.running;
  const Window::Slot slot = window.begin(size);
  const Result<void> done = co_await std::move(work);
  if (!done && window.is_overload(done.error())) {
    calls.refused.push_back(index);
  } else if (calls.result) {
    calls.result = done;
  }
  window.end(slot, done);
  --calls.running;
  calls.ended.notify_all();
}

}  // namespace

std::size_t Window::max_size(World& world) {
  return std::min(kMaxSize, world.max_open_files() / kOpenFilesPerSlot);
}

bool Window::has_room() const {
  return in_flight_ < size_ && (in_flight_ < min_size_ || buffered_ < kBudget);
}

Window::Slot Window::begin(Bytes size) {
  buffered_ += std::min(size, kMaxBuffer);
  if (++in_flight_ >= size_) round_.was_full = true;
  return {world_.mono_now(), size};
}

void Window::end(const Slot& slot, const Result<void>& result) {
  buffered_ -= std::min(slot.size, kMaxBuffer);
  --in_flight_;
  if (slot.size > kMaxBuffer) return;  // the duration depends on the size, and shows no queueing
  const Duration elapsed = world_.mono_now() - slot.begun;
  // A failure proves no congestion, because a few keys that hang must not hold up the others.
  if (result && elapsed > kCongestedDuration) {
    size_ = std::max(size_ / 2, std::min(size_, kCongestedSize));
    round_ = Round();
    return;
  }
  if (result) {
    ++round_.succeeded;
    round_.elapsed += elapsed;
  } else if (result.error().code() == Code::throttled || result.error().code() == Code::timed_out) {
    round_.was_refused = true;
  }
  if (++round_.ended >= size_) resize(std::exchange(round_, Round()));
}

void Window::resize(const Round& round) {
  double factor = 0.5;
  if (round.succeeded > 0 && !round.was_refused) {
    const Duration mean =
        std::max(round.elapsed / static_cast<Duration::rep>(round.succeeded), Duration(1));
    // If the link or the kind of work becomes slower, the window shrinks and then measures again.
    unloaded_ = size_ <= min_size_ ? mean : std::min(unloaded_, mean);
    const double slowdown = std::chrono::duration<double>(mean) / unloaded_;
    factor = slowdown < kNoQueueing ? 2 : std::max(factor, kWantedQueueing / slowdown);
  }
  if (size_ < min_size_) {
    size_ = std::min(min_size_, 2 * size_);  // the congestion has ended
    return;
  }
  if (factor > 1 && !round.was_full) return;
  const auto wanted = static_cast<std::size_t>(static_cast<double>(size_) * factor);
  size_ = std::max(min_size_, std::min(wanted, max_size(world_)));
}

Task<void> Window::for_each(std::size_t count, std::function<Task<void>(std::size_t)> work,
                            std::function<Bytes(std::size_t)> size_of) {
  WindowedCalls calls{.ended = Signal(world_.executor())};
  TaskGroup tasks(world_.executor());
  for (std::size_t next = 0; calls.result;) {
    const bool has_work = next < count || !calls.refused.empty();
    if (calls.running > 0 && !(has_work && has_room())) {
      co_await calls.ended.wait();
      continue;
    }
    if (!has_work) break;
    const std::size_t i = calls.refused.empty() ? next++ : calls.refused.front();
    if (!calls.refused.empty()) calls.refused.pop_front();
    tasks.spawn(run_in_window(*this, i, size_of ? size_of(i) : 0, work(i), calls));
  }
  co_await tasks.join();
  co_return calls.result;
}

}  // namespace godwit
