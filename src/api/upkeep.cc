#include <utility>

#include "api/session.h"

/// What a session does for a ReplicationManager.
namespace godwit::api {
namespace {

asio::awaitable<void> sync_into(const Context& context, replication::Group& group,
                                TargetSync& report, ProgressSink progress) {
  auto synced = co_await group.sync(context, report.target, progress);
  if (synced) {
    report = *std::move(synced);
  } else {
    report.error = std::move(synced).error();
  }
}

/// A total is known where that of each target is.
WorkProgress sum_of(const std::vector<WorkProgress>& targets) {
  WorkProgress sum{.total = 0};
  for (const WorkProgress& each : targets) {
    sum.done += each.done;
    sum.total_is_estimate = sum.total_is_estimate || each.total_is_estimate;
    if (sum.total && each.total) {
      *sum.total += *each.total;
    } else {
      sum.total.reset();
    }
  }
  return sum;
}

Task<RepairReport> verify_only(const Context& context, replication::Group& group,
                               const std::string& target, const VerifyOptions& options,
                               const replication::FindingSink& sink) {
  RepairReport report;
  GODWIT_CO_TRY(report.found, co_await group.verify(context, target, options, sink));
  co_return report;
}

}  // namespace

Task<void> Session::renew_nodes(const NodeLink& nodes) {
  if (!links_) co_return Result<void>();
  const http::TlsOptions own{.certificate_file = nodes.certificate_file,
                             .key_file = nodes.key_file};
  co_return links_->renew(own, nodes.token);
}

Task<void> Session::set_workers(const std::string& target, const WorkerBounds& bounds) {
  GODWIT_CO_CHECK(check_target(target));
  co_return primary_replica_->set_workers(target, bounds);
}

Task<void> Session::set_alerts(const AlertLimits& alerts) {
  if (multi_primary_ == nullptr) co_return primary_replica_->set_alerts(alerts);
  multi_primary_->set_alerts(alerts);
  co_return Result<void>();
}

Task<std::uint64_t> Session::replicate(const std::string& key, Priority priority) {
  GODWIT_CO_CHECK(check_topology());
  const Context context = this->context({}, "replicate");
  // What others wrote becomes a write of its own, if it can: so a failover that comes first names
  // it.
  if (plan_.group.detection.others_write) {
    const auto noticed = co_await primary_replica_->notice(context, key, {.may_be_removed = false});
    // A primary that hangs is not asked twice.
    if (!noticed && noticed.error().code() == Code::timed_out) {
      co_return fail(Error(noticed.error()));
    }
  }
  co_return co_await primary_replica_->requests().ask(context, key, priority);
}

Task<JobStatus> Session::job(std::uint64_t number) {
  GODWIT_CO_CHECK(check_topology());
  co_return primary_replica_->requests().status(number);
}

Task<JobStatus> Session::wait_for_job(std::uint64_t number, Duration timeout) {
  GODWIT_CO_CHECK(check_topology());
  const Context context = this->context(timeout);
  co_return co_await primary_replica_->requests().wait(context, number);
}

Task<SyncAllReport> Session::sync_all(const Context& context, const std::string& only,
                                      const ProgressSink& progress) {
  SyncAllReport report;
  for (TargetStatus& target : primary_replica_->status()) {
    if (!only.empty() && target.name != only) continue;
    report.targets.push_back({.target = std::move(target.name)});
  }
  std::vector<WorkProgress> parts(report.targets.size());
  TaskGroup group(world_.executor());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    ProgressSink tell = [&parts, &progress, i](const WorkProgress& part) {
      parts[i] = part;
      progress(sum_of(parts));
    };
    group.spawn(sync_into(context, *primary_replica_, report.targets[i], std::move(tell)));
  }
  co_await group.join();
  for (const TargetSync& each : report.targets) {
    report.total += each.total;
    report.replicated += each.replicated;
    report.skipped += each.skipped;
    report.failed += each.failed;
    report.pending += each.pending;
  }
  co_return report;
}

Task<Ticket> Session::open_examination(const Context& context, Examination::Work work) {
  const Ticket ticket = ++last_ticket_;
  auto& examination = examinations_[ticket];
  examination = std::make_unique<Examination>(context, std::move(work));
  examination->start();
  co_return ticket;
}

Task<Ticket> Session::open_verify(const std::string& target, const VerifyOptions& options) {
  GODWIT_CO_CHECK(check_target(target));
  Examination::Work work = [group = primary_replica_, target, options = options](
                               const Context& context, const Examination::Sinks& sinks) mutable {
    if (options.progress) options.progress = sinks.progress;
    return verify_only(context, *group, target, options, sinks.finding);
  };
  const Context context = this->context(options.timeout, options.request_id);
  co_return co_await open_examination(context, std::move(work));
}

Task<Ticket> Session::open_repair(const std::string& target, const RepairOptions& options) {
  GODWIT_CO_CHECK(check_target(target));
  Examination::Work work = [group = primary_replica_, target, options = options](
                               const Context& context, const Examination::Sinks& sinks) mutable {
    if (options.progress) options.progress = sinks.progress;
    return group->repair(context, target, options, sinks.finding);
  };
  const Context context = this->context(options.timeout, options.request_id);
  co_return co_await open_examination(context, std::move(work));
}

Task<RepairReport> Session::sync_into_report(const Context& context, std::string only,
                                             std::shared_ptr<SyncAllReport> report,
                                             const ProgressSink& progress) {
  GODWIT_CO_TRY(*report, co_await sync_all(context, only, progress));
  co_return RepairReport();
}

Task<RepairReport> Session::full_sync_into_report(const Context& context, std::string target,
                                                  std::shared_ptr<SyncReport> report,
                                                  const ProgressSink& progress) {
  GODWIT_CO_TRY(*report, co_await full_sync(context, target, progress));
  co_return RepairReport();
}

Task<Ticket> Session::open_sync(const std::string& target, Duration timeout,
                                std::shared_ptr<SyncAllReport> report) {
  GODWIT_CO_CHECK(check_topology());
  if (!target.empty()) GODWIT_CO_CHECK(check_target(target));
  Examination::Work work = [this, target, report = std::move(report)](
                               const Context& context, const Examination::Sinks& sinks) {
    return sync_into_report(context, target, report, sinks.progress);
  };
  co_return co_await open_examination(context(timeout, "sync"), std::move(work));
}

Task<Ticket> Session::open_full_sync(const std::string& target, Duration timeout,
                                     std::shared_ptr<SyncReport> report) {
  GODWIT_CO_CHECK(check_target(target));
  Examination::Work work = [this, target, report = std::move(report)](
                               const Context& context, const Examination::Sinks& sinks) {
    return full_sync_into_report(context, target, report, sinks.progress);
  };
  co_return co_await open_examination(context(timeout, "sync"), std::move(work));
}

void Session::cancel(Ticket ticket) {
  const auto found = examinations_.find(ticket);
  if (found != examinations_.end()) found->second->cancel();
}

Task<Examination::News> Session::next_news(Ticket ticket) {
  const auto found = examinations_.find(ticket);
  if (found == examinations_.end()) co_return fail(Code::cancelled, "the store is being closed");
  co_return co_await found->second->next();
}

Task<RepairReport> Session::examined(Ticket ticket) {
  const auto found = examinations_.find(ticket);
  if (found == examinations_.end()) co_return fail(Code::cancelled, "the store is being closed");
  co_return found->second->result();
}

}  // namespace godwit::api
