#pragma once

#include <vector>

#include "replica/log/log.pb.h"
#include "replica/log/position.h"

namespace godwit::log {

[[nodiscard]] inline Position from_message(const format::Position& message) {
  return {{message.epoch_number(), message.epoch_id()}, message.index()};
}

[[nodiscard]] inline format::Position to_message(const Position& position) {
  format::Position message;
  message.set_epoch_number(position.epoch.number);
  message.set_epoch_id(position.epoch.id);
  message.set_index(position.index);
  return message;
}

/// Returns true for the entries that set rows back to another state. Such an entry is applied
/// together with all unapplied entries before it.
[[nodiscard]] inline bool is_restoring(const format::Entry& entry) {
  return entry.kind() == format::Entry::JUMP || entry.kind() == format::Entry::EPOCH_START;
}

/// The History of one log, with the hybrid time of each epoch's last entry.
class EpochEnds {
 public:
  EpochEnds() = default;
  explicit EpochEnds(const auto& messages) {
    for (const format::Position& end : messages) add(from_message(end), end.time());
  }

  /// Makes `entry` the end of the log. Ignores a piece that is not the last.
  void extend(const format::Entry& entry) {
    if (entry.continues()) return;
    if (entry.kind() == format::Entry::JUMP) {
      *this = EpochEnds(entry.history());
    } else {
      add(from_message(entry.position()), entry.time());
    }
  }

  void write_to(google::protobuf::RepeatedPtrField<format::Position>& messages) const {
    for (std::size_t i = 0; i < ends_.size(); ++i)
      (*messages.Add() = to_message(ends_[i])).set_time(times_[i]);
  }

  [[nodiscard]] std::vector<format::Position> messages() const {
    google::protobuf::RepeatedPtrField<format::Position> all;
    write_to(all);
    return {all.begin(), all.end()};
  }

  [[nodiscard]] bool empty() const { return ends_.empty(); }
  /// Both functions return zeros for an empty log.
  [[nodiscard]] Position end() const { return empty() ? Position() : ends_.back(); }
  [[nodiscard]] std::uint64_t time() const { return empty() ? 0 : times_.back(); }
  /// Returns the time at which the first epoch has ended, or has had its last entry so far.
  [[nodiscard]] std::uint64_t first_time() const { return empty() ? 0 : times_.front(); }
  [[nodiscard]] bool contains(const Position& position) const {
    return log::contains(ends_, position);
  }
  /// Returns true if this log has the last entry of `other`.
  [[nodiscard]] bool reaches(const EpochEnds& other) const {
    return other.empty() || contains(other.end());
  }
  /// Returns the history up to the last entry in both logs.
  [[nodiscard]] EpochEnds common_with(const EpochEnds& other) const {
    const std::optional<Position> point = common_point(ends_, other.ends_);
    if (!point) return {};
    EpochEnds common = std::ranges::count(ends_, *point) > 0 ? *this : other;
    while (common.end() != *point) {
      common.ends_.pop_back();
      common.times_.pop_back();
    }
    return common;
  }

 private:
  void add(const Position& position, std::uint64_t time) {
    if (empty() || ends_.back().epoch != position.epoch) {
      ends_.emplace_back();
      times_.emplace_back();
    }
    ends_.back() = position;
    times_.back() = time;
  }

  std::vector<Position> ends_;
  std::vector<std::uint64_t> times_;
};

}  // namespace godwit::log
