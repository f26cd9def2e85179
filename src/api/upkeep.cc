#include <utility>

#include "api/session.h"
#include "repair/sync.h"

/// The Session methods behind ReplicationManager.
namespace godwit::api {
namespace {

Task<RepairReport> sync_into(const Context& context, group::Group& stores, std::string only,
                             std::shared_ptr<SyncAllReport> report, const ProgressSink& progress) {
  GODWIT_CO_TRY(*report, co_await repair::sync(context, stores, std::move(only), progress));
  co_return RepairReport();
}

}  // namespace

Task<void> Session::renew_nodes(const NodeLink& nodes) {
  if (!links_) co_return Result<void>();
  const http::TlsOptions own{.certificate_file = nodes.certificate_file,
                             .key_file = nodes.key_file};
  co_return links_->renew(own, nodes.token);
}

Task<void> Session::set_workers(const std::string& target, std::size_t workers) {
  GODWIT_CO_CHECK(check_workers(target, workers));
  co_return stores_->set_workers(target, workers);
}

Task<void> Session::set_alerts(const AlertLimits& alerts) {
  if (alerts.lag.value_or(Duration::zero()) < Duration::zero()) {
    co_return fail(Code::invalid_argument, "lag_alert is negative");
  }
  stores_->set_alerts(alerts);
  co_return Result<void>();
}

Task<std::uint64_t> Session::replicate(const std::string& key, Priority priority) {
  const Context context = this->context({}, "replicate");
  co_return co_await jobs_->begin(context, key, priority);
}

Task<JobStatus> Session::job(std::uint64_t number) { co_return jobs_->status(number); }

Task<JobStatus> Session::wait_for_job(std::uint64_t number, Duration timeout) {
  const Context context = this->context(timeout);
  co_return co_await jobs_->wait(context, number);
}

Task<Ticket> Session::open_examination(const Context& context, BackgroundVerify::Work work) {
  const Ticket ticket = ++last_ticket_;
  auto& examination = examinations_[ticket];
  examination = std::make_unique<BackgroundVerify>(context, std::move(work));
  examination->start();
  co_return ticket;
}

Task<Ticket> Session::open_verify(const std::string& target, const VerifyOptions& options) {
  BackgroundVerify::Work work = [this, target, options = options](
                                    const Context& context,
                                    const BackgroundVerify::Sinks& sinks) mutable {
    if (options.progress) options.progress = sinks.progress;
    return repair::verify(context, *stores_, target, options, sinks.finding);
  };
  const Context context = this->context(options.timeout, options.request_id);
  co_return co_await open_examination(context, std::move(work));
}

Task<Ticket> Session::open_repair(const std::string& target, const RepairOptions& options) {
  BackgroundVerify::Work work = [this, target, options = options](
                                    const Context& context,
                                    const BackgroundVerify::Sinks& sinks) mutable {
    if (options.progress) options.progress = sinks.progress;
    return repair::repair(context, *stores_, target, options, sinks.finding);
  };
  const Context context = this->context(options.timeout, options.request_id);
  co_return co_await open_examination(context, std::move(work));
}

Task<Ticket> Session::open_sync(const std::string& target, Duration timeout,
                                std::shared_ptr<SyncAllReport> report) {
  BackgroundVerify::Work work = [this, target, report = std::move(report)](
                                    const Context& context, const BackgroundVerify::Sinks& sinks) {
    return sync_into(context, *stores_, target, report, sinks.progress);
  };
  const Context context = this->context(timeout, "sync");
  co_return co_await open_examination(context, std::move(work));
}

void Session::cancel(Ticket ticket) {
  const auto found = examinations_.find(ticket);
  if (found != examinations_.end()) found->second->cancel();
}

Task<BackgroundVerify::News> Session::next_news(Ticket ticket) {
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
