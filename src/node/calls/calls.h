#pragma once

#include <tuple>

#include "node/calls/call_codec.h"
#include "node/calls/call_server.h"
#include "node/session/admin.h"
#include "world/remote_clock.h"

// The operations that a library can run in its own process or in another. To add one, write a
// function whose first parameter is a Call or a Session, and list it in `kCalls`. ReplicatedStore
// and ReplicationManager document the effects. Thread safety: engine thread only.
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
  BucketRules rules = {};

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

/// The number of entries in each page of a listing but the last.
inline constexpr std::size_t kListPageSize = 1000;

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
[[nodiscard]] Task<RestoreReport> restore(Call& call, const RestoreOptions& options);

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
[[nodiscard]] ReplicationMetrics metrics(Session& session);
[[nodiscard]] std::vector<Event> events(Session& session, std::uint64_t after);

}  // namespace calls

struct CallInfo {
  std::string_view name;
  CallKind kind = CallKind::repeatable;
};

template <auto function>
struct CallType;
template <class R, class First, class... Args, R (*function)(First&, Args...)>
struct CallType<function> {  // NOLINT(*-member-init): each call gives its kind
  using Arguments = std::tuple<std::remove_cvref_t<Args>...>;
  using Value = typename AsResult<R>::type::value_type;

  std::string_view name;
  CallKind kind;

  [[nodiscard]] static std::string encode(const std::remove_cvref_t<Args>&... args) {
    return codec::encode(args...);
  }
  [[nodiscard]] CallInfo info() const { return {name, kind}; }
};
template <auto function>
using ValueOf = typename CallType<function>::Value;

/// All calls. Rename a call if its meaning changes.
inline constexpr std::tuple kCalls{CallType<calls::greet>{"greet", CallKind::repeatable},
                                   CallType<calls::extend>{"extend", CallKind::repeatable},
                                   CallType<calls::finish>{"finish", CallKind::upkeep},
                                   CallType<calls::put>{"put", CallKind::write},
                                   CallType<calls::remove>{"remove", CallKind::write},
                                   CallType<calls::get>{"get", CallKind::repeatable},
                                   CallType<calls::head>{"head", CallKind::repeatable},
                                   CallType<calls::list>{"list", CallKind::repeatable},
                                   CallType<calls::resolve>{"resolve", CallKind::write},
                                   CallType<calls::restore>{"restore", CallKind::write},
                                   CallType<calls::verify>{"verify", CallKind::upkeep},
                                   CallType<calls::repair>{"repair", CallKind::upkeep},
                                   CallType<calls::sync>{"sync", CallKind::upkeep},
                                   CallType<calls::begin_job>{"begin_job", CallKind::repeatable},
                                   CallType<calls::job_status>{"job_status", CallKind::repeatable},
                                   CallType<calls::await_job>{"await_job", CallKind::upkeep},
                                   CallType<calls::status>{"status", CallKind::repeatable},
                                   CallType<calls::metrics>{"metrics", CallKind::repeatable},
                                   CallType<calls::events>{"events", CallKind::repeatable},
                                   CallType<probe>{"probe", CallKind::repeatable},
                                   CallType<review>{"review", CallKind::repeatable},
                                   CallType<versions>{"versions", CallKind::repeatable},
                                   CallType<import_change>{"import_change", CallKind::repeatable},
                                   CallType<scan>{"scan", CallKind::upkeep},
                                   CallType<set_workers>{"set_workers", CallKind::repeatable},
                                   CallType<set_alerts>{"set_alerts", CallKind::repeatable},
                                   CallType<pause>{"pause", CallKind::write},
                                   CallType<resume>{"resume", CallKind::write},
                                   CallType<move_primary>{"move_primary", CallKind::write},
                                   CallType<pause_failover>{"pause_failover", CallKind::write},
                                   CallType<resume_failover>{"resume_failover", CallKind::write}};

}  // namespace godwit::node
