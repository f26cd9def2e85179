#include "godwit/replication_manager.h"

#include <exception>
#include <utility>

#include "library/store_impl.h"
#include "node/admin.h"
#include "node/stop_scope.h"
#include "repair/sync.h"
#include "repair/verify.h"

namespace godwit {
namespace {

/// Runs a verify, repair or sync job on the event loop thread, and passes findings and progress to
/// the caller's callbacks (sinks) on the calling thread. Use each object for one operation.
template <class Report>
class SinkRelay {
 public:
  using Work = std::function<Task<Report>(const Context&, group::Group&, const repair::FindingSink&,
                                          const ProgressSink&)>;
  struct Options {
    Duration timeout{};
    std::string request_id;
    std::stop_token stop;
    ReplicationManager::FindingSink sink = {};
    ProgressSink progress;
  };

  SinkRelay(node::Engine& engine, node::Session& session, Options options)
      : engine_(engine), session_(session), options_(std::move(options)) {}

  /// Blocks until `work` has ended. An error or exception from a sink cancels `work` and is passed
  /// on to the caller.
  Result<Report> run(const Work& work) {
    GODWIT_CHECK(library::check_may_block(engine_));
    const std::stop_callback on_stop(options_.stop, [this] { stop_.request_stop(); });
    GODWIT_CHECK(library::start<Report>(engine_, perform(work), [this](Result<Report> report) {
      report_ = std::move(report);
      changed_.notify_all();
    }));
    Result<void> delivered;
    std::exception_ptr thrown;
    try {
      delivered = deliver_all();
    } catch (...) {
      thrown = std::current_exception();
    }
    stop_.request_stop();
    Result<Report> report = library::run_unadmitted(engine_, wait_for_report());
    if (thrown) std::rethrow_exception(thrown);
    GODWIT_CHECK(delivered);
    return report;
  }

 private:
  /// Maximum number of buffered findings. The work pauses while the buffer is full.
  static constexpr std::size_t kMaxQueued = 1000;
  struct Batch {
    std::vector<Finding> findings;
    std::optional<WorkProgress> progress;
    bool is_last = false;
  };

  Result<void> deliver_all() {
    while (true) {
      GODWIT_TRY(const Batch batch, library::run_unadmitted(engine_, next_batch()));
      for (const Finding& finding : batch.findings) {
        if (options_.sink) GODWIT_CHECK(options_.sink(finding));
      }
      if (batch.progress && options_.progress) options_.progress(*batch.progress);
      if (batch.is_last) return {};
    }
  }

  // The coroutines below run on the engine thread.

  Task<Report> perform(const Work& work) {
    const node::StopScope scope(session_.context(options_.timeout, options_.request_id),
                                stop_.get_token());
    const repair::FindingSink sink = [&](Finding finding) {
      return enqueue(scope.context(), std::move(finding));
    };
    const ProgressSink progress = [this](const WorkProgress& latest) {
      pending_.progress = latest;
      changed_.notify_all();
    };
    co_return co_await work(scope.context(), session_.stores(), sink, progress);
  }
  Task<void> enqueue(const Context& context, Finding finding) {
    const auto has_space = [this] { return pending_.findings.size() < kMaxQueued; };
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, has_space));
    pending_.findings.push_back(std::move(finding));
    changed_.notify_all();
    co_return Result<void>();
  }
  Task<Batch> next_batch() {
    const auto is_ready = [this] {
      return !pending_.findings.empty() || pending_.progress || report_;
    };
    GODWIT_CO_CHECK(co_await changed_.wait_until(Context(engine_.world()), is_ready));
    pending_.is_last = report_.has_value();
    changed_.notify_all();
    co_return std::exchange(pending_, {});
  }
  Task<Report> wait_for_report() {
    const auto has_ended = [this] { return report_.has_value(); };
    GODWIT_CO_CHECK(co_await changed_.wait_until(Context(engine_.world()), has_ended));
    co_return *std::move(report_);
  }

  node::Engine& engine_;
  node::Session& session_;
  const Options options_;
  std::stop_source stop_;
  // Accessed only on the engine thread.
  Batch pending_;
  std::optional<Result<Report>> report_;
  ConditionVariable changed_;
};

/// Runs `compare`, which is repair::verify or repair::repair, with the matching `options`.
template <class Compare, class Options>
Result<RepairReport> run_comparison(node::Engine& engine, node::Session& session, Compare compare,
                                    std::string_view target, const Options& options,
                                    const ReplicationManager::FindingSink& sink) {
  SinkRelay<RepairReport> relay(
      engine, session, {options.timeout, options.request_id, options.stop, sink, options.progress});
  return relay.run([&](const Context& context, group::Group& stores,
                       const repair::FindingSink& findings, const ProgressSink& progress) {
    Options relayed = options;
    if (options.progress) relayed.progress = progress;
    return compare(context, stores, std::string(target), std::move(relayed), findings);
  });
}

Task<JobStatus> wait_for_job(node::Session& session, std::uint64_t number, Duration timeout) {
  co_return co_await session.jobs().wait(session.context(timeout), number);
}

}  // namespace

Result<VerifyReport> ReplicationManager::verify(std::string_view target,
                                                const VerifyOptions& options,
                                                const FindingSink& sink) {
  if (store_.impl_->reader) return library::store_is_read_only();
  auto& impl = *store_.impl_;
  GODWIT_TRY(RepairReport report,
             run_comparison(impl.engine, impl.session, repair::verify, target, options, sink));
  return std::move(report.found);
}

Result<RepairReport> ReplicationManager::repair(std::string_view target,
                                                const RepairOptions& options,
                                                const FindingSink& sink) {
  if (store_.impl_->reader) return library::store_is_read_only();
  auto& impl = *store_.impl_;
  return run_comparison(impl.engine, impl.session, repair::repair, target, options, sink);
}

Result<SyncAllReport> ReplicationManager::sync_all(Duration timeout, const std::stop_token& stop,
                                                   const ProgressSink& progress,
                                                   std::string_view target) {
  if (store_.impl_->reader) return library::store_is_read_only();
  SinkRelay<SyncAllReport> relay(
      store_.impl_->engine, store_.impl_->session,
      {.timeout = timeout, .request_id = "sync", .stop = stop, .progress = progress});
  return relay.run([target](const Context& context, group::Group& stores,
                            const repair::FindingSink& /*findings*/, const ProgressSink& relayed) {
    return repair::sync(context, stores, std::string(target), relayed);
  });
}

Result<ReplicationJob> ReplicationManager::replicate(std::string_view key, Priority priority) {
  GODWIT_TRY(const std::uint64_t number,
             store_.impl_->call(node::replicate, std::string(key), priority));
  return ReplicationJob(store_, number);
}

Result<JobStatus> ReplicationJob::status() const {
  return store_->impl_->call(
      [&](node::Session& session) { return session.jobs().status(number_); });
}

Result<JobStatus> ReplicationJob::wait(Duration timeout) const {
  return store_->impl_->call(wait_for_job, number_, timeout);
}

Result<void> ReplicationManager::set_workers(std::string_view target, std::size_t workers) {
  return store_.impl_->call(node::set_workers, std::string(target), workers);
}

Result<void> ReplicationManager::set_alerts(const AlertLimits& alerts) {
  return store_.impl_->call(node::set_alerts, alerts);
}

Result<ReplicationStatus> ReplicationManager::status() {
  auto group = store_.status();
  if (!group && group.error().code() == Code::precondition_failed) return ReplicationStatus{};
  if (!group) return std::unexpected(std::move(group).error());
  GODWIT_TRY(const ReplicationMetrics metrics, store_.metrics());
  return make_replication_status(*group, metrics);
}

Result<KpiReport> ReplicationManager::kpis(const KpiLimits& limits) {
  GODWIT_TRY(const GroupStatus group, store_.status());
  GODWIT_TRY(const ReplicationMetrics metrics, store_.metrics());
  return make_kpis(group, metrics, limits);
}

}  // namespace godwit
