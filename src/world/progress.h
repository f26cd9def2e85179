#pragma once

#include <list>

#include "base/bytes.h"
#include "world/world.h"

/// The measure of progress (decision 0075): moving bytes are progress, and nothing else is.
/// Thread safety: event loop thread only.
namespace godwit {

/// How long a target may make no progress before writes give up on it.
inline constexpr Duration kMaxStall = std::chrono::seconds(3);

class MeteredCall;

/// Measures the progress of the calls to one store. A call is *silent* since the latest of:
///
/// - its start, or its own last byte;
/// - the last byte or the success of an older call, behind which the call may be queued;
/// - the last time that the store finished writing any data that was sent to it.
///
/// The bytes of younger calls do not count, because even a hung store fills a buffer for each new
/// call. A call that waits for its source, such as a client or a bandwidth limit, is not silent.
class ProgressMeter {
 public:
  explicit ProgressMeter(World& world) : world_(world) {}
  ProgressMeter(ProgressMeter&&) = delete;

  /// Returns a counter that changes while data moves into the store, or within the store.
  [[nodiscard]] Bytes moved() const;
  /// Returns the longest silence of any call, or zero. Cost: linear in the number of calls.
  [[nodiscard]] Duration silence() const;
  /// Like `silence`, less the time that a call's size explains. No bytes are visible while the
  /// store syncs or copies an object, or while a proxy empties its buffer.
  [[nodiscard]] Duration stall() const;
  /// Returns true if a call with data is in flight.
  [[nodiscard]] bool is_writing() const;
  /// Returns the duration of recent small writes. The value falls at once, and rises gradually.
  [[nodiscard]] Duration latency() const { return latency_; }

 private:
  friend class MeteredCall;
  [[nodiscard]] Duration longest_silence(Duration (*allowance)(Bytes size)) const;

  World& world_;
  std::list<MeteredCall*> calls_;  ///< oldest first
  Bytes moved_ = 0;
  MonoTime written_at_{};  ///< when a call that sent data last succeeded
  Duration latency_{};
};

/// Lists a call in a ProgressMeter until destruction. The meter must outlive this object.
class MeteredCall {
 public:
  /// The data of a call. At most one field is set.
  struct Load {
    Bytes sent = 0;    ///< passes through this process
    Bytes copied = 0;  ///< moves within the store
  };

  MeteredCall(ProgressMeter& meter, Load load);
  MeteredCall(MeteredCall&&) = delete;
  ~MeteredCall();

  /// Records that the call waits for its source, until `resume`.
  void await_source() { awaits_source_ = true; }
  /// Records that the source has responded with `count` bytes.
  void resume(Bytes count);
  /// Records that `count` bytes have moved.
  void advance(Bytes count);
  /// Records the success of the call.
  void succeed();

 private:
  friend class ProgressMeter;
  [[nodiscard]] Bytes size() const { return load_.sent + load_.copied; }

  ProgressMeter& meter_;
  const Load load_;
  const std::list<MeteredCall*>::iterator position_;
  const MonoTime begun_;
  MonoTime moved_at_ = begun_;
  bool awaits_source_ = false;
};

/// Limits a stall to the time during which this process was watching. A process that was frozen or
/// starved has yet to read the responses that have arrived, and must not blame their senders.
class StallTimer {
 public:
  /// At most `max_step` counts between two observations.
  StallTimer(World& world, Duration max_step) : world_(world), max_step_(max_step) {}

  /// Takes the current length of a stall, and returns the part that was observed.
  [[nodiscard]] Duration observe(Duration stall);

 private:
  World& world_;
  Duration max_step_;
  MonoTime observed_at_ = world_.mono_now();
  Duration observed_{};
};

}  // namespace godwit
