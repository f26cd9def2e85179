#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/session/session.h"

// Administrative operations on an open session. Each validates its arguments and chooses the
// deadline and request ID. The matching function of OpenGroup
// documents the effects and errors. Reference arguments must outlive the task.
// Thread safety: engine thread only.
namespace godwit::node {

// Targets and settings.
[[nodiscard]] Task<void> add_target(Session& session, const StoreConfig& target);
[[nodiscard]] Task<void> remove_target(Session& session, const std::string& target);
[[nodiscard]] Result<void> retire_target(Session& session, const std::string& target);
[[nodiscard]] Task<std::uint64_t> check_replaceable(Session& session, const std::string& target);
[[nodiscard]] Task<std::uint64_t> replace_target(Session& session, const std::string& target);
/// Checks that a command may change the targets. Errors: unsupported without a primary, and with
/// several nodes, whose configs must all list the same stores.
[[nodiscard]] Result<void> check_single_node(Session& session);
/// Like `add_target`, but also for a reload in a group with several nodes.
[[nodiscard]] Task<void> add_local_target(Session& session, const StoreConfig& target);
[[nodiscard]] Result<void> set_role(Session& session, const StoreConfig& target);
[[nodiscard]] Task<void> pause(Session& session, const std::string& target);
[[nodiscard]] Task<void> resume(Session& session, const std::string& target);
[[nodiscard]] Result<void> set_workers(Session& session, const std::string& target,
                                       std::size_t workers);
[[nodiscard]] Result<void> suspend_reads(Session& session, const std::string& target);
[[nodiscard]] Result<void> resume_reads(Session& session, const std::string& target);
[[nodiscard]] Result<void> set_alerts(Session& session, const AlertLimits& alerts);
[[nodiscard]] Result<void> renew_nodes(Session& session, const NodeLink& nodes);
[[nodiscard]] Task<std::vector<StoreProbe>> probe(Session& session);
/// Runs objects::UploadTable::sweep, and returns the number of expired uploads. Errors go to the
/// group's `FailureLog`, and from there to its status.
[[nodiscard]] Task<std::uint64_t> expire_uploads(Session& session, Duration age);

// Switchover and failover.
[[nodiscard]] Task<MoveReport> move_primary(Session& session, const MoveOptions& options);
[[nodiscard]] Task<void> pause_failover(Session& session);
[[nodiscard]] Task<void> resume_failover(Session& session);
/// Ends FailoverConfig::write_pause early.
[[nodiscard]] Task<void> resume_writes(Session& session);
/// Changes the store to which an automatic failback returns.
[[nodiscard]] Task<void> set_configured_primary(Session& session, const std::string& store);

// Changes that other programs make directly in a store.
[[nodiscard]] Task<ExternalChange> import_change(Session& session, const std::string& key,
                                                 const ChangeHint& hint);
[[nodiscard]] Task<ScanReport> scan(Session& session, Duration timeout);
/// Starts a job that tracks the replication of `key`, and returns its number.
[[nodiscard]] Task<std::uint64_t> replicate(Session& session, const std::string& key,
                                            Priority priority);

// Items that await an operator's decision, and old versions of objects.
[[nodiscard]] Task<ReviewPage> review(Session& session, const ReviewQuery& query);
[[nodiscard]] Task<std::vector<ObjectVersion>> versions(Session& session, const std::string& key);
[[nodiscard]] Task<PurgeReport> purge(Session& session, const PurgeOptions& options);

}  // namespace godwit::node
