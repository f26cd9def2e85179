#pragma once

#include "node/calls/call_server.h"
#include "node/calls/combine.h"
#include "node/session/admin.h"
#include "world/remote_clock.h"

namespace godwit {
BOOST_DESCRIBE_ENUM(Depth, all, level)
}

// The functions of table.h, each of which works on one shard of one node. ReplicatedStore and
// ReplicationManager document the effects. Thread safety: engine thread only.
namespace godwit::node {

/// Output that precedes the result of a call.
struct CallUpdate {
  std::string data = {};  ///< the next bytes of an object
  std::vector<Finding> findings = {};
  std::optional<WorkProgress> progress = {};
  std::optional<Receipt> receipt = {};  ///< of a write that has taken effect, but fails
};
using UpdateSink = std::function<Task<void>(const Context&, CallUpdate)>;

/// The surroundings of one running call.
struct Call {
  Session& session;
  CallServer& server;
  Context context;  ///< has no deadline, and is cancelled if the caller gives up
  Body* upload = nullptr;
  UpdateSink emit;
  // Only a daemon sets these functions.
  BucketRules rules = {};
  objects::FindBucket find_bucket = {};
  std::function<std::vector<Event>()> saved_events = {};  ///< in order, without those of writes

  operator Session&() const { return session; }
};

/// The value of `http::kArgumentsHeader`, by which a server can decline a call before its upload.
struct CallHeader {
  std::uint64_t id = 0;  ///< random
  /// Names the server that the client has greeted. A write must start before the time.
  ClockReading deadline;
};

struct Greeting {
  ClockReading clock;
  WallTime now{};
  std::map<std::string, std::string> settings;  ///< see `CallServer::settings`
  std::uint32_t shards = 1;                     ///< of the group; each has a server of its own
};

/// Identifies a job of `ReplicationManager::replicate`, and lets another server begin it again.
struct JobTicket {
  std::string key;
  Priority priority = Priority::normal;
  std::uint64_t server = 0;
  std::uint64_t number = 0;
};

struct EventQuery {
  std::uint64_t after = 0;    ///< only the events with a higher number
  bool omits_writes = false;  ///< omits `write_replicated`
};

struct VersionList {
  std::vector<ObjectVersion> versions;
  /// The primary, if another node has answered in its place, and so may lack the latest versions.
  std::string unreachable = {};
};

namespace calls {

// The life of a client.
[[nodiscard]] Greeting greet(Call& call);
[[nodiscard]] Duration extend(Call& call, std::uint64_t id, Duration deadline);
/// Waits like `ReplicatedStore::close`, but leaves the group open.
[[nodiscard]] Task<CloseReport> finish(Call& call, std::optional<Duration> limit,
                                       const OwnKeys& keys);

// Objects. A timeout of 0 means none. `get` emits the body.
[[nodiscard]] Task<Receipt> put(Call& call, const std::string& key, std::optional<Bytes> size,
                                const WriteOptions& options);
[[nodiscard]] Task<Receipt> remove(Call& call, const std::string& key, const WriteOptions& options);
[[nodiscard]] Task<Head> get(Call& call, const std::string& key, const ReadOptions& options);
[[nodiscard]] Task<Head> head(Call& call, const std::string& key, const ReadOptions& options);
[[nodiscard]] Task<std::vector<ListEntry>> list(Call& call, const ListRange& range,
                                                const ReadOptions& options);
[[nodiscard]] Task<void> resolve(Call& call, const std::string& id, ReviewAction action);
[[nodiscard]] Task<VersionList> list_versions(Session& session, const std::string& key);
[[nodiscard]] Task<RestoreReport> restore(Call& call, const RestoreOptions& options);
[[nodiscard]] Task<RestoreReport> undelete(Call& call, const RestoreOptions& options);
[[nodiscard]] Task<DeletedPage> list_deleted(Call& call, const DeletedQuery& query);

// Comparisons, which emit their findings and progress.
[[nodiscard]] Task<RepairReport> verify(Call& call, const std::string& target,
                                        VerifyOptions options);
[[nodiscard]] Task<RepairReport> repair(Call& call, const std::string& target,
                                        RepairOptions options);
[[nodiscard]] Task<SyncAllReport> sync(Call& call, const std::string& target, Duration timeout);

// Jobs. Each call first begins the job, unless this server has issued `ticket`.
[[nodiscard]] Task<JobTicket> begin_job(Call& call, JobTicket ticket);
[[nodiscard]] Task<JobStatus> job_status(Call& call, const JobTicket& ticket);
[[nodiscard]] Task<JobStatus> await_job(Call& call, const JobTicket& ticket, Duration timeout);

// Monitoring.
[[nodiscard]] GroupStatus status(Session& session);
/// Like `status`, but the table keeps this call at one node.
[[nodiscard]] GroupStatus node_status(Session& session);
[[nodiscard]] ReplicationMetrics metrics(Session& session);
[[nodiscard]] EventLogs events(Call& call, const EventQuery& query);
/// Returns the events above the number `after` that are still in memory, in order.
[[nodiscard]] std::vector<Event> new_events(Session& session, std::uint64_t after);

}  // namespace calls

}  // namespace godwit::node
