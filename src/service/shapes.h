#pragma once

#include "api/json_shapes.h"
#include "base/public_enums.h"
#include "patroni/managed_cluster.h"
#include "service/api.h"
#include "service/attention.h"
#include "service/json.h"

// What the daemon answers beyond the library's shapes (api/json.h), and how it reads arguments.
namespace godwit::service {

[[nodiscard]] Shape shape_of(const Attention& attention);
/// The library's shape, and what there is to say of the target in words.
[[nodiscard]] Shape shape_of(const TargetStatus& target, const GroupStatus& status);
/// The same of a group that is open. `last_drill`: as DrillRecord::last.
[[nodiscard]] Shape shape_of(const GroupStatus& status, const ReplicationConfig& config,
                             const std::string& scan_trouble, const Json& last_drill);
[[nodiscard]] Shape shape_of(const patroni::Promotion& promotion);
[[nodiscard]] Shape shape_of(const patroni::ProxyCounts& counts);
/// What godwit sees of the servers, and what Patroni says of the cluster.
[[nodiscard]] Shape shape_of(const std::string& name, const patroni::Status& status);
/// A group or a cluster that is not open. `failure`: why it will not be.
[[nodiscard]] Shape shape_of_closed(const std::string& name, const std::optional<Error>& failure);
[[nodiscard]] Shape shape_of_error(const Error& error);

// Arguments as texts. Failure: invalid_argument with the argument's name. Empty: nothing.
[[nodiscard]] Result<std::optional<Duration>> duration_argument(const std::string& name,
                                                                const std::string& text);
[[nodiscard]] Result<std::optional<Version>> version_argument(const std::string& name,
                                                              const std::string& text);
/// A number of which check_query knows that it is one; `fallback` where it is not given.
[[nodiscard]] std::uint64_t count_argument(const Call& call, const std::string& name,
                                           std::uint64_t fallback);

/// "text" of a field of the body; empty where it is not there.
[[nodiscard]] std::string field(const Call& call, const std::string& name);
/// The enumerator that a field names; `fallback` where it is not there.
/// Failure: invalid_argument, with all names.
template <class E>
[[nodiscard]] Result<E> word_field(const Call& call, const std::string& name, E fallback) {
  const std::string text = field(call, name);
  if (text.empty()) return fallback;
  if (const auto found = parse_enum<E>(name, text)) return *found;
  std::string known;
  for (const std::string& word : enum_names<E>()) known += (known.empty() ? "" : ", ") + word;
  return fail(Code::invalid_argument, "'" + name + "' is one of " + known);
}

}  // namespace godwit::service
