#include "primary/pending_writes.h"

#include "replica/decide/decide.h"
#include "replica/importer.h"

namespace godwit::log {

bool is_users_change(const format::Row& row) {
  constexpr std::array kOwnRecords{kEpochKey, kStateRecord, kAdoptionKey, kOmissionsKey};
  if (row.table() == format::RECORD) return std::ranges::count(kOwnRecords, row.key()) == 0;
  return row.table() == format::OBJECT || row.table() == format::VERSION ||
         row.table() == format::PART;
}

void PendingWrites::add(const format::Entry& entry, MonoTime now) {
  constexpr Duration kMaxRunTime = std::chrono::milliseconds(100);
  constexpr std::size_t kMaxRuns = 100'000;
  if (entry.position().index() <= last_) return;
  last_ = entry.position().index();
  if (std::ranges::none_of(entry.rows(), is_users_change)) return;
  const bool continues =
      !runs_.empty() && runs_.back().last + 1 == last_ && now - runs_.back().begun < kMaxRunTime;
  // Beyond the limit, the entries between two writes count as writes.
  if (!continues && runs_.size() < kMaxRuns) runs_.push_back({last_, last_ - 1, now});
  writes_ += last_ - std::exchange(runs_.back().last, last_);
}

void PendingWrites::drop_through(std::uint64_t index) {
  dropped_ = std::clamp(index, dropped_, last_);
  while (!runs_.empty() && runs_.front().first <= dropped_) {
    Run& run = runs_.front();
    const std::uint64_t next = std::min(run.last, dropped_) + 1;
    writes_ -= next - std::exchange(run.first, next);
    if (run.first > run.last) runs_.pop_front();
  }
}

}  // namespace godwit::log
