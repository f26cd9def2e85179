#pragma once

#include <map>

#include "kv/database.h"

namespace godwit::kv::postgres {

/// The net effect of a Batch, with at most one change per key. Applying it is idempotent.
struct NetChanges {
  explicit NetChanges(const Batch& batch);

  /// The erased ranges [first, end). `rows` takes precedence over them.
  std::vector<std::pair<std::string, std::string>> erased;
  /// The new value of each key; nullopt erases the row.
  std::map<std::string, std::optional<std::string>, std::less<>> rows;
};

}  // namespace godwit::kv::postgres
