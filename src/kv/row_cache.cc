#include "kv/row_cache.h"

#include <utility>

namespace godwit::kv {

Bytes RowCache::Slot::size() const {
  constexpr Bytes kNodes = 96;  // the list node, the map node and the allocator's rounding
  return sizeof(Slot) + kNodes + key.size() + (row && row->value ? row->value->size() : 0);
}

std::optional<Database::Cached> RowCache::find(std::string_view key) {
  const std::scoped_lock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  slots_.splice(slots_.begin(), slots_, found->second);
  return found->second->row;
}

RowCache::Ticket RowCache::reserve(std::string_view key) {
  const std::scoped_lock lock(mutex_);
  shrink_to(capacity_);
  Slot& slot = use(key);
  if (slot.writes > 0 || slot.row) return kNoTicket;
  if (slot.ticket == kNoTicket) slot.ticket = ++last_ticket_;
  return slot.ticket;
}

void RowCache::fill(std::string_view key, Ticket ticket, std::optional<std::string_view> value) {
  const std::scoped_lock lock(mutex_);
  if (const auto found = by_key_.find(key); found != by_key_.end())
    keep(*found->second, ticket, value);
  shrink_to(capacity_);
}

RowCache::Ticket RowCache::begin_write(const Batch& batch) {
  const std::scoped_lock lock(mutex_);
  const Ticket ticket = ++last_ticket_;
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::erase_range) {
      if (range_erases_++ == 0) forget_all();
      continue;
    }
    Slot& slot = use(change.key);
    forget(slot);
    if (slot.writes++ == 0) slot.ticket = ticket;
  }
  return ticket;
}

void RowCache::end_write(const Batch& batch, Ticket ticket, const Result<void>& result) {
  const std::scoped_lock lock(mutex_);
  if (!result) forget_all();
  for (const auto& [kind, key, value] : batch.changes()) {
    if (kind == Batch::Kind::erase_range) {
      if (--range_erases_ == 0) forget_all();
      continue;
    }
    Slot& slot = *by_key_.at(key);
    --slot.writes;
    keep(slot, ticket,
         kind == Batch::Kind::put ? std::optional<std::string_view>(value) : std::nullopt);
  }
  shrink_to(capacity_);
}

void RowCache::clear() {
  const std::scoped_lock lock(mutex_);
  forget_all();
}

RowCache::Slot& RowCache::use(std::string_view key) {
  if (const auto found = by_key_.find(key); found != by_key_.end()) {
    slots_.splice(slots_.begin(), slots_, found->second);
  } else {
    slots_.emplace_front(std::string(key));
    by_key_.emplace(slots_.front().key, slots_.begin());
    size_ += slots_.front().size();
  }
  return slots_.front();
}

void RowCache::keep(Slot& slot, Ticket ticket, std::optional<std::string_view> value) {
  if (ticket == kNoTicket || slot.ticket != ticket) return;
  slot.ticket = kNoTicket;
  const Bytes size = value ? value->size() : 0;
  if (range_erases_ > 0 || size > capacity_ / 64) return;
  slot.row.emplace(std::optional<std::string>(value));
  size_ += size;
}

void RowCache::forget(Slot& slot) {
  size_ -= slot.size();
  slot.row.reset();
  slot.ticket = kNoTicket;
  size_ += slot.size();
}

void RowCache::shrink_to(Bytes limit) {
  for (auto slot = slots_.end(); size_ > limit && slot != slots_.begin();) {
    if ((--slot)->writes > 0) continue;
    size_ -= slot->size();
    by_key_.erase(slot->key);
    slot = slots_.erase(slot);
  }
}

void RowCache::forget_all() {
  shrink_to(0);
  for (Slot& written : slots_) forget(written);
}

}  // namespace godwit::kv
