#pragma once

#include <fmt/format.h>

#include "base/public_enums.h"
#include "daemon/common/json.h"
#include "daemon/common/shapes.h"
#include "daemon/monitoring/attention.h"
#include "daemon/monitoring/incidents.h"
#include "daemon/service/api.h"
#include "group/interface/queries.h"
#include "node/reports/json_shapes.h"

namespace godwit::replica {
struct VersioningPolicy;
}  // namespace godwit::replica

namespace godwit {

[[nodiscard]] Shape shape_of(const ObjectLocation& location);
[[nodiscard]] Shape shape_of(const DeletedPage& page);

}  // namespace godwit

namespace godwit::gateway {
struct AuditRecord;
[[nodiscard]] Shape shape_of(const AuditRecord& record);
}  // namespace godwit::gateway

namespace godwit::objects {
struct BucketInfo;
struct BucketSettings;
struct KeyInfo;
[[nodiscard]] Shape shape_of(const BucketSettings& settings,
                             const replica::VersioningPolicy& versioning);
[[nodiscard]] Shape shape_of(const BucketInfo& bucket);
/// Omits the key's secret, unless the caller passes the secret as `new_secret`.
[[nodiscard]] Shape shape_of(const KeyInfo& info, const std::string& new_secret = "");
}  // namespace godwit::objects

// The fields of the API's JSON responses (extending json/shape.h), and request argument parsers.
namespace godwit::daemon {

struct AuditCoverage;
struct AuditPage;
[[nodiscard]] Shape shape_of(const AuditCoverage& coverage);
[[nodiscard]] Shape shape_of(const AuditPage& page);
[[nodiscard]] Shape shape_of(const IncidentReport& report);
/// Returns a target's JSON fields: those of the library, plus human-readable summaries.
[[nodiscard]] Shape shape_of(const TargetStatus& target, const GroupStatus& status);
/// Returns the JSON fields of an open group. `last_drill` comes from `DrillRecord::last`.
[[nodiscard]] Shape shape_of(const GroupStatus& status, const GroupConfig& config,
                             const std::vector<Attention>& problems,
                             const std::vector<IncidentReport>& incidents, const Json& last_drill);

// These functions parse an argument. Empty text yields nullopt. Errors: invalid_argument.
[[nodiscard]] Result<std::optional<Duration>> duration_argument(const std::string& name,
                                                                const std::string& text);
[[nodiscard]] Result<std::optional<Version>> version_argument(const std::string& name,
                                                              const std::string& text);
/// Returns a numeric query parameter that `check_query` has validated, or `fallback` if absent.
[[nodiscard]] std::uint64_t count_argument(const Call& call, const std::string& name,
                                           std::uint64_t fallback);

/// Returns a string field of the JSON body, or "" if absent.
[[nodiscard]] std::string field(const Call& call, const std::string& name);
/// Parses a body field as an enumerator, or returns `fallback` if absent.
/// Errors: invalid_argument, listing the valid names.
template <class E>
[[nodiscard]] Result<E> enum_field(const Call& call, const std::string& name, E fallback) {
  const std::string text = field(call, name);
  if (text.empty()) return fallback;
  if (const auto found = parse_enum<E>(name, text)) return *found;
  return fail(Code::invalid_argument,
              fmt::format("'{}' must be one of {}", name, fmt::join(enum_names<E>(), ", ")));
}

}  // namespace godwit::daemon
