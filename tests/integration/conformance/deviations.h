#pragma once

#include <string_view>

#include "integration/conformance/stores.h"

namespace godwit::conformance {

/// Contract rules that at least one store violates. All other rules are asserted directly.
enum class Law {
  complete_keeps_conditions,   ///< completing an upload honours PutOptions::condition
  complete_knows_its_uploads,  ///< completing an unknown upload returns not_found
  copy_knows_the_version,      ///< CopySource::if_match is honoured
  removal_knows_the_version,   ///< RemoveOptions::if_match is honoured
  /// Leading and trailing spaces in values are kept, or the put is rejected.
  metadata_keep_spaces_at_their_ends,
  metadata_names_keep_underscores,  ///< underscores in names are kept, or the put is rejected
  uploads_of_one_key_coexist,       ///< an upload can be completed after another upload of its key
};

/// Succeeds if `kept` (the store obeyed the rule) agrees with the known violations listed in
/// deviations.cc. A listed violation that no longer occurs also fails, to keep the list accurate.
[[nodiscard]] testing::AssertionResult keeps(Kind store, Law law, bool kept);

/// Returns true if the losers of a put_if_match race may get an error with an unknown outcome. This
/// depends on timing, so the table of deviations has no row for it.
[[nodiscard]] bool may_leave_losers_in_doubt(Kind store);

/// Returns the documented reason why the store cannot hold `key`, or "" if the key must be
/// accepted. Does not cover the common rule: keys are 1 to 1024 bytes of UTF-8 without NUL.
[[nodiscard]] std::string_view refusal_of(Kind store, std::string_view key);

}  // namespace godwit::conformance
