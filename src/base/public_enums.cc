#include "base/public_enums.h"

namespace godwit {

std::string_view to_string(Topology topology) { return enum_name(topology); }
std::string_view to_string(Mode mode) { return enum_name(mode); }
std::string_view to_string(ReadPreference preference) { return enum_name(preference); }
std::string_view to_string(Health health) { return enum_name(health); }
std::string_view to_string(State state) { return enum_name(state); }
std::string_view to_string(ConflictPolicy policy) { return enum_name(policy); }
std::string_view to_string(ExternalChange change) { return enum_name(change); }
std::string_view to_string(ComparedBy by) { return enum_name(by); }
std::string_view to_string(FindingKind kind) { return enum_name(kind); }
std::string_view to_string(JobState state) { return enum_name(state); }
std::string_view to_string(ReviewKind kind) { return enum_name(kind); }
std::string_view to_string(ReviewAction action) { return enum_name(action); }
std::string_view to_string(EventType type) { return enum_name(type); }

Result<Topology> parse_topology(std::string_view name) {
  return parse_enum<Topology>("topology", name);
}
Result<Mode> parse_mode(std::string_view name) { return parse_enum<Mode>("mode", name); }
Result<ReadPreference> parse_read_preference(std::string_view name) {
  return parse_enum<ReadPreference>("read preference", name);
}
Result<ConflictPolicy> parse_conflict_policy(std::string_view name) {
  return parse_enum<ConflictPolicy>("conflict policy", name);
}
Result<ReviewKind> parse_review_kind(std::string_view name) {
  return parse_enum<ReviewKind>("review item type", name);
}
Result<ReviewAction> parse_review_action(std::string_view name) {
  return parse_enum<ReviewAction>("review action", name);
}

}  // namespace godwit
