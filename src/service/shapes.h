#pragma once

#include "base/public_enums.h"
#include "godwit/replicated_store.h"
#include "service/api.h"
#include "service/attention.h"
#include "service/json.h"

// What the library yields, as JSON of the API.
namespace godwit::service {

/// The status, and what there is to say of it: `configured_primary`, a `note` for each target, and
/// `attention` (attention.h).
[[nodiscard]] Json shape(const GroupStatus& status, const ReplicationConfig& config,
                         const std::string& scan_trouble);
[[nodiscard]] Json shape(const Attention& attention);
[[nodiscard]] Json shape(const Receipt& receipt);
[[nodiscard]] Json shape(const ReviewPage& page);
[[nodiscard]] Json shape(const ObjectVersion& version);
[[nodiscard]] Json shape(const RestoreStep& step);
[[nodiscard]] Json shape(const MoveReport& report);
[[nodiscard]] Json shape(const ListEntry& entry);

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
