#include "primary/arrivals.h"

namespace godwit::log {

void Arrivals::add(const format::Entry& entry) {
  // A jump also has the deletes of keys that a new store has never had.
  const bool has_deletes = entry.kind() != format::Entry::JUMP;
  if (!entry.is_received() && has_deletes) return;
  const Write write{HybridTime{entry.time()}.wall(), world_.mono_now()};
  for (const format::Row& row : entry.rows()) {
    if (row.table() != format::OBJECT || (row.is_tombstone() && !has_deletes)) continue;
    // An import gets its checksums in a second entry, which is no write.
    if (entry.kind() == format::Entry::IMPORT && !row.body().block_checksums().empty()) continue;
    writes_.emplace(row.key(), write)->second.size = row.body().size();
    waiting_.insert(waiting_.end(), write.applied);
    new_keys_.push_back(row.key());
  }
}

void Arrivals::check_new(const Installer& installer) {
  for (const std::string& key : std::exchange(new_keys_, {})) {
    if (!installer.is_busy_with(key)) end_pass(installer, key, world_.mono_now());
  }
}

void Arrivals::end_pass(const Installer& installer, const std::string& key, MonoTime begun) {
  const auto refusal = installer.refusals().find(key);
  const bool is_hole = refusal != installer.refusals().end() && refusal->second.lacks_current;
  const WallTime now = world_.wall_now();
  for (auto [next, end] = writes_.equal_range(key); next != end && next->second.applied <= begun;) {
    const auto each = next++;
    Write& write = each->second;
    if (is_hole && write.has_failed) continue;
    if (!std::exchange(write.has_failed, is_hole)) waiting_.erase(waiting_.find(write.applied));
    if (is_hole) {
      ++failed_;
    } else {
      ++replicated_;
      bytes_ += write.size;
      times_.add(std::max<Duration>(now - write.written, Duration()));
      moving_time_ += std::max<Duration>(now - std::max(write.written, last_arrival_), Duration());
      last_arrival_ = now;
      writes_.erase(each);
    }
    if (options_.on_arrival) options_.on_arrival(key, is_hole ? &refusal->second.error : nullptr);
  }
}

void Arrivals::add_failure(const std::string& key) {
  constexpr std::size_t kMaxKeys = 10'000;
  if (failures_.size() == kMaxKeys && !failures_.contains(key)) failures_.clear();
  ++failures_[key];
}

std::uint64_t Arrivals::failures_of(const std::string& key) const {
  const auto found = failures_.find(key);
  return found == failures_.end() ? 0 : found->second;
}

void Arrivals::clear() {
  writes_.clear();
  waiting_.clear();
  new_keys_.clear();
}

void Arrivals::add_counts(StoreReport& report) const {
  report.replicated = replicated_;
  report.failed = failed_;
  report.bytes = bytes_;
  report.counted_since = counted_since_;
  if (!waiting_.empty()) report.install_lag = world_.mono_now() - *waiting_.begin();
}

}  // namespace godwit::log
