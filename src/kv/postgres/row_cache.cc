#include "kv/postgres/row_cache.h"

#include <utility>

namespace godwit::kv::postgres {

Bytes RowCache::Slot::size() const {
  constexpr Bytes kNodes = 96;  // the list node, the map node and the allocator's rounding
  return sizeof(Slot) + kNodes + key.size() + (value ? value->size() : 0);
}

std::optional<Database::Cached> RowCache::find(std::string_view key) {
  const std::scoped_lock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end() || found->second->reservation != kNoTicket) return std::nullopt;
  slots_.splice(slots_.begin(), slots_, found->second);
  return Database::Cached{found->second->value};
}

RowCache::Ticket RowCache::reserve(std::string_view key) {
  const std::scoped_lock lock(mutex_);
  if (writing_ != nullptr && writing_->affects(key)) return kNoTicket;
  const auto found = by_key_.find(key);
  if (found != by_key_.end()) return found->second->reservation;
  insert({.key = std::string(key), .reservation = ++last_ticket_});
  return last_ticket_;
}

void RowCache::fill(std::string_view key, Ticket ticket, std::optional<std::string> value) {
  const std::scoped_lock lock(mutex_);
  const auto found = by_key_.find(key);
  if (ticket == kNoTicket || found == by_key_.end() || found->second->reservation != ticket) return;
  insert({std::string(key), std::move(value)});
}

void RowCache::begin_write(const NetChanges& changes) {
  const std::scoped_lock lock(mutex_);
  writing_ = &changes;
  if (!changes.erased.empty()) clear();
  for (const auto& [key, value] : changes.rows) erase(key);
}

void RowCache::end_write(const Result<void>& result) {
  const std::scoped_lock lock(mutex_);
  const NetChanges& changes = *std::exchange(writing_, nullptr);
  if (!result) return clear();
  for (const auto& [key, value] : changes.rows) insert({key, value});
}

void RowCache::insert(Slot slot) {
  erase(slot.key);
  size_ += slot.size();
  slots_.push_front(std::move(slot));
  by_key_.emplace(slots_.front().key, slots_.begin());
  while (size_ > capacity_) erase(slots_.back().key);
}

void RowCache::erase(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  const auto slot = found->second;
  size_ -= slot->size();
  by_key_.erase(found);
  slots_.erase(slot);
}

void RowCache::clear() {
  by_key_.clear();
  slots_.clear();
  size_ = 0;
}

}  // namespace godwit::kv::postgres
