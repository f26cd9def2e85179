#include "daemon/common/event_record.h"

#include "base/bytes.h"

#include <algorithm>
#include <array>
#include <ranges>

namespace godwit::daemon {
namespace {

constexpr std::array kMaxEvents = {EventRecord::kMaxKeyEvents, EventRecord::kMaxPrimaryEvents,
                                   EventRecord::kMaxOtherEvents};
/// The file is compacted when it reaches this many lines.
constexpr std::size_t kMaxLines = 2 * (kMaxEvents[0] + kMaxEvents[1] + kMaxEvents[2]);
/// Maximum file size to load; far above any valid file.
constexpr Bytes kMaxFileSize = 64 * kMiB;

bool is_event(const Json& json) {
  return json.is_object() && json.contains("number") && json["number"].is_number() &&
         json.contains("event") && json["event"].is_string();
}

std::uint64_t number_of(const Json& event) { return event["number"].get<std::uint64_t>(); }

/// Returns the event's category, as an index into `kMaxEvents`.
std::size_t category_of(const Json& event) {
  constexpr std::array kPrimaryChanges = {EventType::failover_triggered, EventType::failover_failed,
                                          EventType::primary_moved, EventType::taken_over};
  if (event.contains("key")) return 0;
  const auto name = event["event"].get<std::string>();
  const auto has_name = [&name](EventType type) { return to_string(type) == name; };
  return std::ranges::any_of(kPrimaryChanges, has_name) ? 1 : 2;
}

/// Drops the oldest events of each category that is over its limit.
void trim(std::deque<Json>& events) {
  std::array<std::size_t, kMaxEvents.size()> counts{};
  for (const Json& event : events) ++counts.at(category_of(event));
  std::erase_if(events, [&counts](const Json& event) {
    const std::size_t category = category_of(event);
    const bool is_excess = counts.at(category) > kMaxEvents.at(category);
    if (is_excess) --counts.at(category);
    return is_excess;
  });
}

}  // namespace

Result<void> EventRecord::load() {
  GODWIT_TRY(const auto text, read_file_if_there(world_.disk(), path_, kMaxFileSize));
  const std::string lines = text.value_or("");
  const std::lock_guard lock(mutex_);
  for (const auto line : std::views::split(lines, '\n')) {
    Json event = Json::parse(line.begin(), line.end(), nullptr, false);
    if (is_event(event)) events_.push_back(std::move(event));
  }
  std::ranges::stable_sort(events_, {}, number_of);
  trim(events_);
  return {};
}

Result<void> EventRecord::append(const Event& event) {
  if (event.type == EventType::write_replicated) return {};
  const std::lock_guard lock(mutex_);
  const auto position = std::ranges::lower_bound(events_, event.number, {}, number_of);
  if (position != events_.end() && number_of(*position) == event.number) return {};
  const Json& inserted = *events_.insert(position, Json::parse(to_json(event)));
  if (!file_ || line_count_ >= kMaxLines) return rewrite();
  const std::string line = dump(inserted) + "\n";
  GODWIT_CHECK(file_->write_at(file_size_, as_bytes(line)));
  file_size_ += line.size();
  ++line_count_;
  return {};
}

Result<void> EventRecord::rewrite() {
  trim(events_);
  std::string text;
  for (const Json& event : events_) text += dump(event) + "\n";
  file_.reset();
  GODWIT_TRY(file_, replace_file(world_.disk(), path_, as_bytes(text), godwit::Access::owner_only));
  file_size_ = text.size();
  line_count_ = events_.size();
  return {};
}

std::vector<Json> EventRecord::all() const {
  const std::lock_guard lock(mutex_);
  return {events_.begin(), events_.end()};
}

}  // namespace godwit::daemon
