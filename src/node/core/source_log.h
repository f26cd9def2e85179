#pragma once

#include "crdt/merge.h"
#include "node/config/group_config.h"
#include "replica/read_only_replica.h"

// The stores of a process with `read_only`, whose logs tell their roles and their objects.
namespace godwit::node {

/// What the log of one store says about the group, as far as that log has been read.
struct LogFacts {
  bool is_complete = false;  ///< The store has had a full copy.
  log::Position end;         ///< the last applied entry
  WallTime time{};           ///< of that entry
  std::string primary = {};  ///< empty if the store has always run alone
  std::uint32_t moves = 0;   ///< of the primary
};

/// REQUIRES: `replica.has_rows()`. Errors: corrupted.
[[nodiscard]] Result<LogFacts> facts_of(log::ReadOnlyReplica& replica);

/// Returns the first objects among `keys`, as of the end of the log. The result is empty only if
/// there are none. Errors: those of log::ReadOnlyReplica.
[[nodiscard]] Task<std::vector<ListEntry>> list_page(const Context& context,
                                                     log::ReadOnlyReplica& replica, Store& store,
                                                     ListOptions keys);

/// Reads a group without a primary. Thread safety: engine thread only.
class MeshReader {
 public:
  /// Errors: invalid_argument for an unknown merger.
  [[nodiscard]] static Result<MeshReader> of(const GroupConfig& config);

  /// Returns the number of stores that a read must ask.
  [[nodiscard]] std::size_t quorum() const { return quorum_; }
  /// Returns true if the plain object of one store need not be a key's value.
  [[nodiscard]] bool needs_versions() const { return quorum_ > 1 || merger_; }

  /// Returns the value of `key` among the first `quorum` of `stores` that respond.
  /// Errors: those of log::ReadOnlyReplica::read; unavailable without a quorum.
  [[nodiscard]] Task<log::Replica::Object> read(const Context& context,
                                                std::span<log::ReadOnlyReplica* const> stores,
                                                std::size_t quorum, const std::string& key,
                                                std::optional<GetOptions> get) const;

 private:
  ConflictPolicy policy_ = ConflictPolicy::last_write_wins;
  AnnotatedMerger merger_;
  std::size_t quorum_ = 1;
};

}  // namespace godwit::node
