#include "world/progress.h"

#include <algorithm>
#include <utility>

namespace godwit {
namespace {

/// The lowest rate, in bytes per second, at which the size of a call explains its silence.
constexpr Bytes kSlowestUnseenRate = 64 * kKiB;
/// The rate at which a copy within a store is presumed to move, until the copy should have ended.
constexpr Bytes kPresumedCopyRate = kMiB;
constexpr Duration kMaxLatencyStep = std::chrono::seconds(1);
constexpr Duration kBufferingTime = std::chrono::milliseconds(500);
/// The longest silence that any size explains.
constexpr std::chrono::milliseconds kMaxUnseenTime = std::chrono::minutes(10);

Duration unseen_time(Bytes size) {
  return std::min(std::chrono::milliseconds(size / (kSlowestUnseenRate / 1000)), kMaxUnseenTime);
}

Bytes presumed_copied(Duration elapsed) {
  const auto time =
      std::min(std::chrono::floor<std::chrono::milliseconds>(elapsed), kMaxUnseenTime);
  return static_cast<Bytes>(time.count()) * kPresumedCopyRate / 1000;
}

}  // namespace

Bytes ProgressMeter::moved() const {
  const MonoTime now = world_.mono_now();
  for (const MeteredCall* const call : calls_) {
    // Only the oldest copy counts, or new copies would hide that the store hangs.
    if (call->load_.copied > 0)
      return moved_ + std::min(call->load_.copied, presumed_copied(now - call->begun_));
  }
  return moved_;
}

Duration ProgressMeter::silence() const {
  return longest_silence([](Bytes /*size*/) { return Duration(); });
}

Duration ProgressMeter::stall() const { return longest_silence(unseen_time); }

bool ProgressMeter::is_writing() const {
  return std::ranges::any_of(calls_, [](const MeteredCall* call) { return call->size() > 0; });
}

Duration ProgressMeter::longest_silence(Duration (*allowance)(Bytes size)) const {
  const MonoTime now = world_.mono_now();
  MonoTime since = written_at_;
  Duration longest{};
  for (const MeteredCall* const call : calls_) {
    since = std::max(since, call->moved_at_);
    if (!call->awaits_source_) longest = std::max(longest, now - since - allowance(call->size()));
  }
  return longest;
}

MeteredCall::MeteredCall(ProgressMeter& meter, Load load)
    : meter_(meter),
      load_(load),
      position_(meter.calls_.insert(meter.calls_.end(), this)),
      begun_(meter.world_.mono_now()) {}

MeteredCall::~MeteredCall() {
  const auto next = meter_.calls_.erase(position_);
  if (next != meter_.calls_.end()) (*next)->moved_at_ = std::max((*next)->moved_at_, moved_at_);
}

void MeteredCall::resume(Bytes count) {
  awaits_source_ = false;
  advance(count);
}

void MeteredCall::advance(Bytes count) {
  moved_at_ = meter_.world_.mono_now();
  // The first bytes of a call may only fill a buffer, or belong to an attempt that is refused.
  if (moved_at_ - begun_ >= kBufferingTime) meter_.moved_ += count;
}

void MeteredCall::succeed() {
  const MonoTime now = meter_.world_.mono_now();
  moved_at_ = now;
  meter_.moved_ += size();
  if (load_.sent == 0) return;  // a store can copy its own objects while all uploads to it hang
  if (load_.sent <= kSlowestUnseenRate) {
    // The calls that outlast one outage raise the latency only once, and only by a step.
    const Duration step = begun_ >= meter_.written_at_ ? kMaxLatencyStep : Duration();
    meter_.latency_ = std::min(now - begun_, meter_.latency_ + step);
  }
  meter_.written_at_ = now;
}

Duration StallTimer::observe(Duration stall) {
  const MonoTime now = world_.mono_now();
  const Duration step = std::min(now - std::exchange(observed_at_, now), max_step_);
  observed_ = std::min(observed_ + step, stall);
  return observed_;
}

}  // namespace godwit
