#pragma once

#include <optional>
#include <string>

#include "primary/commit/inherited_versions.h"
#include "primary/outbox/outbox_record.h"

namespace godwit::primary {

/// Reads and writes the records of the PrimaryOutbox, and observes their keys, at the local
/// primary. Errors of all calls: those of the store, the catalog and the CommitGate; unavailable if
/// `primary` no longer serves. Thread safety: engine executor only.
struct OutboxTable {
  const LocalNode& node;
  const PrimaryLease& lease;
  Takeover& takeover;
  Committer& committer;
  const CommitGate& gate;
  InheritedVersions& inherited;

  /// Returns the committed version `id` of `key`, or the latest version if `id` is empty. First
  /// decides the outcome of a write in doubt.
  [[nodiscard]] Task<Observation> observe(const Context& context, Member& primary,
                                          const std::string& key, std::string id = {}) const;
  /// Returns the record at `name`, unless that record is absent or damaged.
  [[nodiscard]] Task<std::optional<OutboxRecord>> read(const Context& context, Member& primary,
                                                       const std::string& name) const;
  /// Writes the record at `name`, or deletes it if `record` is null, and waits for the commit.
  [[nodiscard]] Task<void> write(const Context& context, Member& primary, const std::string& name,
                                 const OutboxRecord* record, std::optional<Mode> mode = {}) const;
  [[nodiscard]] Result<void> check_serving(const Member& primary, std::uint32_t epoch) const;
};

}  // namespace godwit::primary
