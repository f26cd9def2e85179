#pragma once

#include "godwit/operations.h"
#include "godwit/replication_manager.h"
#include "json/event_shape.h"
#include "json/shape.h"

// The JSON shapes of the public types, for `to_json`, the daemon's API and its OpenAPI document.
namespace godwit {

[[nodiscard]] Shape shape_of(const LastComparison& comparison);
[[nodiscard]] Shape shape_of(const SyncProgress& progress);
[[nodiscard]] Shape shape_of(const TargetStatus& target);
[[nodiscard]] Shape shape_of(const Refusal& refusal);
[[nodiscard]] Shape shape_of(const BackgroundFailure& failure);
[[nodiscard]] Shape shape_of(const ScrubStatus& scrub);
[[nodiscard]] Shape shape_of(const EtcdMember& member);
[[nodiscard]] Shape shape_of(const NodeVersion& node);
[[nodiscard]] Shape shape_of(const FailoverHold& hold);
[[nodiscard]] Shape shape_of(const Incident& incident);
[[nodiscard]] Shape shape_of(const PendingFailback& failback);
[[nodiscard]] Shape shape_of(const GroupStatus& status);
[[nodiscard]] Shape shape_of(const DurationHistogram& times);
[[nodiscard]] Shape shape_of(const TargetMetrics& target);
[[nodiscard]] Shape shape_of(const StoreCallMetrics& calls);
[[nodiscard]] Shape shape_of(const ReplicationMetrics& metrics);
[[nodiscard]] Shape shape_of(const ReplicationStatus& status);
[[nodiscard]] Shape shape_of(const Kpi& kpi);
[[nodiscard]] Shape shape_of(const KpiReport& report);
[[nodiscard]] Shape shape_of(const Finding& finding);
[[nodiscard]] Shape shape_of(const VerifyReport& report);
[[nodiscard]] Shape shape_of(const RepairReport& report);
[[nodiscard]] Shape shape_of(const TargetSync& sync);
[[nodiscard]] Shape shape_of(const SyncAllReport& report);
[[nodiscard]] Shape shape_of(const TargetJob& job);
[[nodiscard]] Shape shape_of(const JobStatus& status);
[[nodiscard]] Shape shape_of(const TargetAck& ack);
[[nodiscard]] Shape shape_of(const Receipt& receipt);
[[nodiscard]] Shape shape_of(const ListEntry& entry);
[[nodiscard]] Shape shape_of(const WriteAtRisk& write);
[[nodiscard]] Shape shape_of(const ReviewItem& item);
[[nodiscard]] Shape shape_of(const ReviewPage& page);
[[nodiscard]] Shape shape_of(const ObjectVersion& version);
[[nodiscard]] Shape shape_of(const RestoreStep& step);
[[nodiscard]] Shape shape_of(const MoveReport& report, const MoveOptions& options);
[[nodiscard]] Shape shape_of(const RestoreReport& report, const RestoreOptions& options);
[[nodiscard]] Shape shape_of(const PurgeReport& report, const PurgeOptions& options);

}  // namespace godwit
