#include <algorithm>
#include <utility>

#include "node/core/core.h"
#include "node/core/drain.h"
#include "repair/locations.h"
#include "repair/review.h"
#include "repair/sync.h"
#include "repair/verify.h"
#include "transfer/gc.h"

namespace godwit::node {
namespace {

/// How often `close` checks the status of the targets, which partly comes from other nodes.
constexpr Duration kDrainPollInterval = std::chrono::milliseconds(5);
/// Minimum time that `close` allows for a switchover to another node.
constexpr Duration kMinHandOverTimeout = std::chrono::seconds(5);
/// Allows for a read and a write of the slowest witness that the lease supports.
constexpr Duration kHoldFailoverTimeout = std::chrono::seconds(12);
/// How long the calls of other regions can delay a takeover by another node of this region.
constexpr Duration kTakeoverDrain = std::chrono::milliseconds(500);

/// Aborts the store's own multipart uploads that are older than `age`. Returns the last error.
Task<void> abort_native_uploads(const Context& context, Store& store, Duration age) {
  struct LastError final : transfer::Observer {
    void on_event(const transfer::Event& event) override {
      if (event.error != nullptr) result = std::unexpected(*event.error);
    }
    void on_start(const transfer::Progress& /*progress*/) override {}
    Result<void> result;
  };
  const std::string all_keys;
  LastError errors;
  GODWIT_CO_CHECK(
      co_await transfer::gc(context, store, all_keys, age, transfer::Run::real, errors));
  co_return errors.result;
}

class CoreFailover final : public Failover {
 public:
  explicit CoreFailover(Core& core) : core_(core) {}

  Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) override {
    GODWIT_CO_TRY(MoveReport report, co_await core_.primary_role().move_primary(context, options));
    if (!options.dry_run) GODWIT_CO_CHECK(co_await core_.commands->await_after(context, report));
    co_return report;
  }
  Task<void> pause_failover(const Context& context) override {
    return core_.primary_role().pause_failover(context, true);
  }
  Task<void> resume_failover(const Context& context) override {
    return core_.primary_role().pause_failover(context, false);
  }
  void set_configured_primary(const std::string& store) override {
    core_.primary_role().set_configured_primary(store);
  }

 private:
  Core& core_;
};

class CoreUpkeep final : public Upkeep {
 public:
  explicit CoreUpkeep(Core& core) : core_(core) {}

  Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                     const ChangeHint& hint) override {
    return core_.stores->import_change(context, key, hint);
  }
  asio::awaitable<ScanReport> scan(const Context& context) override {
    return core_.stores->scan(context);
  }
  Task<RepairReport> verify(const Context& context, const std::string& target,
                            const VerifyOptions& options, const FindingSink& sink) override {
    return repair::verify(context, *core_.stores, target, options, sink);
  }
  Task<RepairReport> repair(const Context& context, const std::string& target,
                            const RepairOptions& options, const FindingSink& sink) override {
    return repair::repair(context, *core_.stores, target, options, sink);
  }
  Task<SyncAllReport> sync(const Context& context, const std::string& target,
                           const ProgressSink& progress) override {
    return repair::sync(context, *core_.stores, target, progress);
  }
  Task<std::vector<ObjectLocation>> locate(const Context& context,
                                           const std::string& key) override {
    return repair::locate(context, *core_.stores, key);
  }
  Task<std::uint64_t> begin_job(const Context& context, const std::string& key,
                                Priority priority) override {
    return core_.jobs->begin(context, key, priority);
  }
  Result<JobStatus> job_status(std::uint64_t number) const override {
    return core_.jobs->status(number);
  }
  Task<JobStatus> await_job(const Context& context, std::uint64_t number) override {
    return core_.jobs->wait(context, number);
  }
  asio::awaitable<void> expire_copies(const Context& context, Duration age) override {
    // A crash during a copy leaves a native upload. In an embedded store, all such uploads are
    // godwit's. In a bucket, they cannot be distinguished from the uploads of other programs.
    const group::ReplicaSet& replicas = core_.stores->replicas();
    const std::vector<group::Member*> members = replicas.members();
    for (group::Member* const member : members) {
      Store& store = member->replica->store();
      if (!store.capabilities().no_late_writes) continue;
      const Context limited = context.with_timeout(std::chrono::minutes(1));
      const Result<void> aborted = co_await abort_native_uploads(limited, store, age);
      replicas.failures().record({"expire incomplete copies", member->name()}, aborted);
    }
  }

 private:
  Core& core_;
};

class CoreArchive final : public Archive {
 public:
  explicit CoreArchive(Core& core) : core_(core) {}

  Task<ReviewPage> review(const Context& context, const ReviewQuery& query) override {
    return repair::review(context, *core_.stores, query);
  }
  Task<void> resolve(const Context& context, const std::string& id, ReviewAction action,
                     const objects::FindBucket& find) override {
    return repair::resolve(context, *core_.routed, *core_.stores, id, action, find);
  }
  Task<RestoreReport> restore(const Context& context, const RestoreOptions& options,
                              const objects::FindBucket& find) override {
    return repair::restore(context, *core_.routed, *core_.stores, options, find);
  }
  Task<DeletedPage> list_deleted(const Context& context, const DeletedQuery& query) override {
    return repair::list_deleted(context, *core_.stores, query);
  }
  Task<RestoreReport> undelete(const Context& context, const RestoreOptions& options,
                               const objects::FindBucket& find) override {
    return repair::undelete(context, *core_.routed, *core_.stores, options, find);
  }
  Task<PurgeReport> purge(const Context& context, const PurgeOptions& options) override {
    return core_.stores->replicas().home().replica->history().purge(context, options);
  }

 private:
  Core& core_;
};

class CoreOtherNodes final : public OtherNodes {
 public:
  explicit CoreOtherNodes(Core& core) : core_(core) {}

  bool empty() const override { return core_.stores->options().remote.empty(); }
  std::vector<NodeVersion> versions() const override { return core_.links->versions(); }
  Result<void> renew(const NodeLink& link) override {
    const http::TlsOptions tls{.certificate_file = link.certificate_file,
                               .key_file = link.key_file};
    return core_.links->renew(tls, link.token);
  }
  std::map<std::string, SecretIds> exchange_secret_ids(const SecretIds& own) override {
    core_.links->set_secret_ids(own);
    std::map<std::string, SecretIds> known;
    for (const peers::NodeInfo& other : core_.links->descriptions()) {
      if (!other.secret_ids.empty()) known[other.store] = other.secret_ids;
    }
    return known;
  }
  void set_handler(Handler handler) override { core_.links->set_admin_handler(std::move(handler)); }
  Task<std::string> send(const Context& context, const std::string& store,
                         const http::Envelope& envelope, const std::string& body) override {
    return core_.links->admin(context, store, envelope, body);
  }

 private:
  Core& core_;
};

/// Returns true if a stop should wait for the outcome of a write.
bool has_writes_in_doubt(const Core& core) {
  const GroupStatus status = core.routed->status();
  // Do not wait if another node has the primary: writes continue there, so the wait may not end.
  if (core.with_primary != nullptr && !core.stores->replicas().find(status.primary)) return false;
  return status.in_doubt > 0;
}

class CoreShutdown final : public Shutdown {
 public:
  explicit CoreShutdown(Core& core) : core_(core) {}

  void begin() override {
    if (core_.with_primary != nullptr) core_.with_primary->planned_stop().begin();
  }
  asio::awaitable<void> hand_over(Duration drain_for) override {
    if (core_.hosting.has_successor()) {
      co_await core_.links->drain(core_.background.with_timeout(kTakeoverDrain));
    } else if (core_.with_primary != nullptr) {
      const Duration timeout = std::max(drain_for, kMinHandOverTimeout);
      const Context context = core_.background.with_request_id("close").with_timeout(timeout);
      co_await core_.with_primary->planned_stop().hand_over(context);
      co_await core_.links->drain(context);
    }
  }
  asio::awaitable<void> drain(const Context& context) override {
    co_await node::drain(context, core_);
    while (has_writes_in_doubt(core_)) {
      if (!co_await context.sleep(kDrainPollInterval)) break;
    }
  }
  asio::awaitable<CloseReport> finish() override {
    co_await core_.replays.join();
    // The region's other nodes may have begun to stop too, so ask for a successor again.
    if (core_.with_primary != nullptr && !core_.hosting.has_successor()) {
      const Context last = Context(core_.world).with_timeout(kHoldFailoverTimeout);
      core_.stores->replicas().failures().report(
          {"record a planned stop", ""}, co_await core_.with_primary->planned_stop().finish(last));
    }
    const Callers none;  // the context has ended, so this call only reports
    co_return co_await drain_and_report(core_.background, core_, none);
  }
  asio::awaitable<CloseReport> await_callers(const Context& context, Callers callers) override {
    return drain_and_report(context, core_, std::move(callers));
  }
  std::uint64_t count_unanswered_writes(const OwnKeys& keys) override {
    return node::count_unanswered_writes(core_, keys);
  }

 private:
  Core& core_;
};

}  // namespace

std::unique_ptr<Failover> failover_of(Core& core) { return std::make_unique<CoreFailover>(core); }
std::unique_ptr<Upkeep> upkeep_of(Core& core) { return std::make_unique<CoreUpkeep>(core); }
std::unique_ptr<Archive> archive_of(Core& core) { return std::make_unique<CoreArchive>(core); }
std::unique_ptr<OtherNodes> other_nodes_of(Core& core) {
  return std::make_unique<CoreOtherNodes>(core);
}
std::unique_ptr<Shutdown> shutdown_of(Core& core) { return std::make_unique<CoreShutdown>(core); }

}  // namespace godwit::node
