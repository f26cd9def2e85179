#pragma once

#include "group/interface/group_interface.h"
#include "group/quorum.h"

namespace godwit::group {

/// Executes a group's reads. A read is served by the nearest store that has the requested version,
/// or the newest version among `read_quorum` stores.
/// Thread safety: engine executor only; calls may run concurrently.
class ReadPath {
 public:
  /// All arguments must outlive this object.
  ReadPath(const ReplicaSet& replicas, GroupCounts& counts)
      : replicas_(replicas), counts_(counts) {}

  // See GroupInterface.
  [[nodiscard]] Task<ReadResult> get(const Context& context, const std::string& key,
                                     const ReadOptions& options);
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options);

  /// Both calls use the first reachable store in `order` that is no older than `options.at_least`.
  [[nodiscard]] Task<ReadResult> get_from(const Context& context, std::vector<Member*> order,
                                          const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head_from(const Context& context, std::vector<Member*> order,
                                     const std::string& key, const ReadOptions& options);
  /// Returns the local stores that `options` allows to serve a read, in order of preference.
  /// Errors: not_found for an unknown `options.from`; those of ReplicaSet::check_membership.
  [[nodiscard]] Result<std::vector<Member*>> candidates(const ReadOptions& options) const;

 private:
  [[nodiscard]] Task<std::vector<Member*>> holders(const Context& context, const std::string& key,
                                                   const ReadOptions& options) const;

  const ReplicaSet& replicas_;
  GroupCounts& counts_;
};

/// Lists the first store in `order` that responds. If `order` is an error, the listing returns it.
[[nodiscard]] std::unique_ptr<Listing> list_from(Result<std::vector<Member*>> order,
                                                 const ListOptions& range);

}  // namespace godwit::group
