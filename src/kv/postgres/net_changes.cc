#include "kv/postgres/net_changes.h"

namespace godwit::kv::postgres {

NetChanges::NetChanges(const Batch& batch) {
  for (const auto& [kind, key, value] : batch.changes()) {
    if (kind != Batch::Kind::erase_range) {
      rows[key] = kind == Batch::Kind::put ? std::optional(value) : std::nullopt;
    } else if (key < value) {
      rows.erase(rows.lower_bound(key), rows.lower_bound(value));
      erased.emplace_back(key, value);
    }
  }
}

}  // namespace godwit::kv::postgres
