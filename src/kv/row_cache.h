#pragma once

#include <list>
#include <mutex>
#include <unordered_map>

#include "kv/database.h"

namespace godwit::kv {

/// The most recently used rows of a database that only this process writes, including absent rows.
///
/// A read can overlap a write, and then return the old value after the write has ended. Each call
/// therefore takes a ticket for its keys first, and a write cancels the other tickets of its keys.
/// Source: the leases of Nishtala et al., "Scaling Memcache at Facebook" (2013). Thread-safe.
class RowCache {
 public:
  /// Keeps no value that would take more than a 64th of `capacity`.
  explicit RowCache(Bytes capacity) : capacity_(capacity) {}

  /// Returns the row, or nullopt if the row is unknown or is being written.
  [[nodiscard]] std::optional<Database::Cached> find(std::string_view key);

  using Ticket = std::uint64_t;
  /// Reserves `key`. Call before the database is read, and pass the ticket to `fill`.
  [[nodiscard]] Ticket reserve(std::string_view key);
  /// Keeps the result of the read, unless a write of `key` has overlapped that read.
  void fill(std::string_view key, Ticket ticket, std::optional<std::string_view> value);

  /// Hides the rows of `batch` until `end_write`.
  [[nodiscard]] Ticket begin_write(const Batch& batch);
  /// Keeps the written rows that no other write has touched meanwhile. After a failure, forgets all
  /// rows, because the database may have changed its owner.
  void end_write(const Batch& batch, Ticket ticket, const Result<void>& result);

  /// Forgets all rows, and cancels all tickets.
  void clear();

 private:
  static constexpr Ticket kNoTicket = 0;
  struct Slot {
    std::string key;
    std::optional<Database::Cached> row = {};  ///< absent while the row is unknown
    Ticket ticket = kNoTicket;                 ///< of the call that may set `row`
    std::size_t writes = 0;                    ///< in progress; they keep the slot in the cache

    [[nodiscard]] Bytes size() const;
  };
  using Slots = std::list<Slot>;

  /// Returns the slot of `key`, which becomes the most recently used one.
  [[nodiscard]] Slot& use(std::string_view key);
  void keep(Slot& slot, Ticket ticket, std::optional<std::string_view> value);
  void forget(Slot& slot);
  void shrink_to(Bytes limit);
  void forget_all();

  const Bytes capacity_;
  std::mutex mutex_;
  Slots slots_;  ///< the most recently used slot first
  std::unordered_map<std::string_view, Slots::iterator> by_key_;
  Bytes size_ = 0;
  Ticket last_ticket_ = kNoTicket;
  std::size_t range_erases_ = 0;  ///< in progress; no row is kept meanwhile
};

}  // namespace godwit::kv
