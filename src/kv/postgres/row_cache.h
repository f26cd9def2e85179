#pragma once

#include <list>
#include <mutex>
#include <unordered_map>

#include "kv/postgres/net_changes.h"

namespace godwit::kv::postgres {

/// The most recently used rows of a table that only this process writes, including absent rows.
///
/// A read can overlap a write, and then return the old value after the write has ended. A reader
/// therefore reserves its keys first, and a write cancels the reservations of its keys. Source: the
/// leases of Nishtala et al., "Scaling Memcache at Facebook" (2013). Thread-safe.
class RowCache {
 public:
  explicit RowCache(Bytes capacity) : capacity_(capacity) {}

  /// Returns the row, or nullopt if the row is unknown or is being written.
  [[nodiscard]] std::optional<Database::Cached> find(std::string_view key);

  using Ticket = std::uint64_t;
  /// Reserves `key`. Call before the query is sent, and pass the ticket to `fill`.
  [[nodiscard]] Ticket reserve(std::string_view key);
  /// Keeps the query's result, unless a write of `key` has overlapped the query.
  void fill(std::string_view key, Ticket ticket, std::optional<std::string> value);

  /// Hides the rows of `changes`, which must live until `end_write`. Writes must not overlap.
  void begin_write(const NetChanges& changes);
  /// Keeps the written rows. After a failure, forgets all rows, because the claim may be lost.
  void end_write(const Result<void>& result);

 private:
  static constexpr Ticket kNoTicket = 0;
  struct Slot {
    std::string key;
    std::optional<std::string> value = {};
    Ticket reservation = kNoTicket;  ///< if set, the value is unknown

    [[nodiscard]] Bytes size() const;
  };
  void insert(Slot slot);
  void erase(std::string_view key);
  void clear();

  const Bytes capacity_;
  std::mutex mutex_;
  std::list<Slot> slots_;  ///< the most recently used slot first
  std::unordered_map<std::string_view, std::list<Slot>::iterator> by_key_;
  Bytes size_ = 0;
  Ticket last_ticket_ = kNoTicket;
  const NetChanges* writing_ = nullptr;
};

}  // namespace godwit::kv::postgres
