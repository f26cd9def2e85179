#include "daemon/event_record.h"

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
constexpr Bytes kLargest = 64 * kMiB;

bool is_event(const Json& json) {
  return json.is_object() && json.contains("number") && json["number"].is_number() &&
         json.contains("event") && json["event"].is_string();
}

std::uint64_t number_of(const Json& event) { return event["number"].get<std::uint64_t>(); }

/// Returns the event's category, as an index into `kMaxEvents`.
std::size_t kind_of(const Json& event) {
  constexpr std::array kMoves = {EventType::failover_triggered, EventType::failover_failed,
                                 EventType::primary_moved, EventType::taken_over};
  if (event.contains("key")) return 0;
  const auto name = event["event"].get<std::string>();
  const auto is_it = [&name](EventType type) { return to_string(type) == name; };
  return std::ranges::any_of(kMoves, is_it) ? 1 : 2;
}

/// Drops the oldest events of each category that is over its limit.
void trim(std::deque<Json>& events) {
  std::array<std::size_t, kMaxEvents.size()> counts{};
  for (const Json& event : events) ++counts.at(kind_of(event));
  std::erase_if(events, [&counts](const Json& event) {
    const std::size_t kind = kind_of(event);
    const bool is_old = counts.at(kind) > kMaxEvents.at(kind);
    if (is_old) --counts.at(kind);
    return is_old;
  });
}

}  // namespace

Result<void> EventRecord::load() {
  GODWIT_TRY(const auto text, read_file_if_there(world_.disk(), path_, kLargest));
  const std::string lines = text.value_or("");
  const std::lock_guard lock(mutex_);
  for (const auto line : std::views::split(lines, '\n')) {
    Json event = Json::parse(line.begin(), line.end(), nullptr, false);
    if (is_event(event)) kept_.push_back(std::move(event));
  }
  std::ranges::stable_sort(kept_, {}, number_of);
  trim(kept_);
  return {};
}

Result<void> EventRecord::note(const Event& event) {
  if (event.type == EventType::write_replicated) return {};
  const std::lock_guard lock(mutex_);
  const auto place = std::ranges::lower_bound(kept_, event.number, {}, number_of);
  if (place != kept_.end() && number_of(*place) == event.number) return {};
  const Json& noted = *kept_.insert(place, Json::parse(to_json(event)));
  if (!file_ || lines_ >= kMaxLines) return rewrite();
  const std::string line = dump(noted) + "\n";
  GODWIT_CHECK(file_->write_at(size_, as_bytes(line)));
  size_ += line.size();
  ++lines_;
  return {};
}

Result<void> EventRecord::rewrite() {
  trim(kept_);
  std::string text;
  for (const Json& event : kept_) text += dump(event) + "\n";
  file_.reset();
  GODWIT_TRY(file_, replace_file(world_.disk(), path_, as_bytes(text), godwit::Access::owner_only));
  size_ = text.size();
  lines_ = kept_.size();
  return {};
}

std::vector<Json> EventRecord::all() const {
  const std::lock_guard lock(mutex_);
  return {kept_.begin(), kept_.end()};
}

}  // namespace godwit::daemon
