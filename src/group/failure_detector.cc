#include "group/failure_detector.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "group/ping.h"

namespace godwit::group {
namespace {

constexpr int kErrorsUntilReported = 2;
constexpr int kErrorsUntilFailed = 3;
constexpr Duration kMinSilence = std::chrono::seconds(5);
/// Maximum silence that a high latency can excuse.
constexpr Duration kMaxSilence = std::chrono::minutes(1);
constexpr int kSilencePerLatency = 10;
/// Limits for the age and the number of the latency samples.
constexpr Duration kLatencyWindow = std::chrono::minutes(1);
constexpr std::size_t kMaxLatencySamples = 256;
/// Maximum number of concurrent probes of each kind. A probe of a hung disk blocks a thread.
constexpr std::array<int, 4> kMaxConcurrentProbes = {5, 2, 1, 2};
/// How long a throttled download is reported. Exceeds FailureLog::kPersistence.
constexpr Duration kThrottlingMemory = std::chrono::seconds(10);

/// Returns true if `error` shows only that the store is slow or busy.
bool is_silence(const Error& error) {
  const Code code = error.code();
  return code == Code::timed_out || code == Code::throttled || code == Code::cancelled;
}

}  // namespace

void FailureDetector::tick(const Context& context, Member& store) {
  observed_ = observed_time();
  last_tick_ = world_.mono_now();
  if (std::exchange(store_, &store) != &store) {
    probes_ = {};
    reset_number_ = last_number_;
    samples_.clear();
    p99_ = read_latency_ = {};
    write_progress_ = observed_;
    has_failed_write_ = false;
    throttled_until_ = MonoTime::min();
  }
  check_downloads(context);
  const auto is_unconfirmed = [this](Kind kind) { return probes_[kind].silent_since.has_value(); };
  // A remote catalog fails independently of the store, and reads need it too.
  const bool needs_remote_catalog =
      store.replica->has_remote_catalog() && (is_used_ || !store.health.check());
  if (is_used_) store.idle.record_use(last_tick_);
  const bool is_read_due =
      std::exchange(is_used_, false) || last_tick_ >= last_success_ + config_.check_interval;
  if (probes_[kRead].succeeded == 0 || is_unconfirmed(kRead) || (is_read_due && !may_skip_head()))
    start(context, kRead);

  if (!std::exchange(has_pending_write_, false)) write_progress_ = observed_;
  const auto may_repeat = [this](Kind kind) {
    const Probes& probes = probes_[kind];
    return probes.started == 0 || observed_ - probes.latest_start >= config_.check_interval;
  };
  const bool is_stalled = observed_ - write_progress_ >= config_.check_interval;
  // A write that waits for its client or for a target is no reason for a billed probe.
  const bool is_silent = is_stalled && store.progress->silence() >= config_.check_interval / 2;
  const bool are_writes_suspect = may_repeat(kWrite) && (has_failed_write_ || is_silent);
  if (are_writes_suspect) has_failed_write_ = false;
  if ((are_writes_suspect || is_unconfirmed(kWrite)) && store.replica->readiness().may_be_probed) {
    start(context, kWrite);
  }
  // The catalog may be on the store's disk, and a failover must know whether the catalog works.
  const bool is_watched =
      needs_remote_catalog || is_stalled || silence(kRead) >= config_.check_timeout;
  const bool is_commit_due = are_writes_suspect || (is_watched && may_repeat(kCommit));
  if (is_commit_due || is_unconfirmed(kCommit)) start(context, kCommit);
  if (has_failed(kWrite)) store.health.record_write(std::unexpected(*error_of(kWrite)));
}

/// Returns true if the store is quiet, and neither its clients nor its probes have met a fault.
bool FailureDetector::may_skip_head() const {
  const bool is_suspect = has_failed_write_ || probes_[kGet].silent_since ||
                          client_reads_.stall() >= config_.check_interval;
  // Only a new sample ends the effects of a high latency.
  const bool needs_sample = (is_slow() || kSilencePerLatency * p99_ > kMinSilence) &&
                            last_tick_ >= last_success_ + IdleTracker::kPingInterval;
  return !is_suspect && !needs_sample && may_skip_ping(*store_, last_tick_);
}

/// Probes with GETs, which can fail while HEADs work.
void FailureDetector::check_downloads(const Context& context) {
  Probes& gets = probes_[kGet];
  // If the whole store is failing, slow or throttled, the HEADs decide.
  const Probes& heads = probes_[kRead];
  if (heads.error || heads.in_flight > 1 || heads.succeeded == 0) {
    if (gets.silent_since) gets.silent_since = observed_;
    return;
  }
  const bool is_suspect =
      !store_->health.check() || client_reads_.stall() >= config_.check_interval;
  const bool may_repeat =
      gets.started == 0 || observed_ - gets.latest_start >= config_.check_interval;
  if (gets.silent_since) is_used_ = true;  // keeps the HEADs coming
  if (gets.silent_since || (is_suspect && may_repeat)) start(context, kGet);
}

void FailureDetector::record_download(const Member& store, const Error* error) {
  if (&store != store_) return;
  if (error != nullptr) {
    if (error->code() == Code::throttled) throttled_until_ = world_.mono_now() + kThrottlingMemory;
    return;
  }
  for (const Kind kind : {kRead, kGet}) {
    if (probes_[kind].silent_since) probes_[kind].silent_since = observed_time();
  }
  probes_[kGet].errors = 0;
}

void FailureDetector::record_write(const Member& store, const Result<Receipt>& result) {
  if (&store != store_) return;
  if (!result) {
    const Code code = result.error().code();
    if (code != Code::invalid_argument && code != Code::precondition_failed) {
      has_failed_write_ = true;
    }
    return;
  }
  write_progress_ = observed_time();
  for (const Kind kind : {kRead, kWrite, kCommit}) {
    if (probes_[kind].silent_since) probes_[kind].silent_since = write_progress_;
  }
  probes_[kWrite].errors = probes_[kCommit].errors = 0;
}

std::optional<Result<void>> FailureDetector::last_result() const {
  for (const Kind kind : {kRead, kWrite, kGet}) {
    if (const auto error = error_of(kind)) return Result<void>(std::unexpected(*error));
  }
  if (probes_[kRead].succeeded == 0) return std::nullopt;
  return Result<void>();
}

bool FailureDetector::is_slow() const {
  if (probes_[kRead].errors > 0 || probes_[kWrite].errors > 0) return false;
  return std::max({read_latency_, silence(kRead), silence(kWrite)}) > config_.check_timeout;
}

std::optional<Error> FailureDetector::catalog_failure() const {
  return has_failed(kCommit) ? error_of(kCommit) : std::nullopt;
}

bool FailureDetector::is_catalog_suspect() const {
  return probes_[kCommit].errors > 0 || silence(kCommit) >= config_.check_timeout;
}

Duration FailureDetector::observed_time() const {
  return observed_ + std::min(world_.mono_now() - last_tick_, config_.check_interval);
}

Duration FailureDetector::silence_limit() const {
  return std::max({kMinSilence, config_.detection_window, config_.check_timeout,
                   std::min(kSilencePerLatency * p99_, kMaxSilence)});
}

Duration FailureDetector::silence(Kind kind) const {
  const std::optional<Duration>& since = probes_[kind].silent_since;
  return since ? observed_time() - *since : Duration();
}

bool FailureDetector::has_failed(Kind kind) const {
  const Probes& probes = probes_[kind];
  const bool has_evidence = probes.errors >= kErrorsUntilFailed &&
                            observed_time() - probes.first_error >= config_.detection_window;
  return has_evidence || silence(kind) >= silence_limit();
}

/// Returns why probes of `kind` are failing, or nullopt if they work or are merely slow.
std::optional<Error> FailureDetector::error_of(Kind kind) const {
  constexpr std::array kCalls = {"read", "write", "commit to the catalog", "download"};
  const Probes& probes = probes_[kind];
  if (probes.errors >= kErrorsUntilReported) return probes.error;
  if (!has_failed(kind)) return std::nullopt;
  std::string message = std::string("no ") + kCalls.at(kind) + " has completed for " +
                        format_duration(std::chrono::floor<std::chrono::seconds>(silence_limit()));
  if (probes.error && probes.error->code() == Code::throttled) {
    message += ": " + probes.error->message();
  }
  return Error(Code::timed_out, std::move(message));
}

/// Starts a probe, unless an earlier probe is pending. A pending probe may be stuck on a dead
/// connection, so a few more probes follow, spread over the silence limit.
void FailureDetector::start(const Context& context, Kind kind) {
  Probes& probes = probes_[kind];
  const int limit = kMaxConcurrentProbes.at(kind);
  const Duration spacing = std::min(silence_limit(), kMaxSilence) / limit;
  if (std::cmp_greater_equal(probes.in_flight, limit)) return;
  if (probes.is_latest_pending && observed_ - probes.latest_start < spacing) return;
  ++probes.in_flight;
  probes.started = ++last_number_;
  probes.is_latest_pending = true;
  probes.latest_start = observed_;
  if (!probes.silent_since) probes.silent_since = observed_;
  // Retries in a lower layer would turn errors into silence.
  const Context once = context.with_retry_budget(no_retries_);
  tasks_.spawn(probe(once, *store_, kind, probes.started, observed_));
}

asio::awaitable<void> FailureDetector::probe(Context context, Member& store, Kind kind,
                                             std::uint64_t number, Duration begun) {
  const MonoTime sent = world_.mono_now();
  const Duration timeout = silence_limit();
  Result<void> result;
  if (kind == kRead) result = co_await ping(context, store, timeout);
  if (kind == kWrite) result = co_await write_probe_object(context, store, timeout);
  if (kind == kCommit) result = co_await store.replica->probe_catalog(context);
  if (kind == kGet) result = co_await probe_download(context, store, timeout);
  const bool has_succeeded = result.has_value();
  if (number > reset_number_) {
    // A full store still serves reads and deletes.
    if (kind == kWrite && !result && result.error().code() == Code::no_space) result = {};
    if (kind == kRead && result) last_success_ = std::max(last_success_, sent);
    record_probe(kind, number, begun, std::move(result));
    checked_.notify_all();
  }
  if (kind == kWrite && has_succeeded) co_await remove_probe_object(context, store, timeout);
}

void FailureDetector::record_probe(Kind kind, std::uint64_t number, Duration begun,
                                   Result<void> result) {
  Probes& probes = probes_[kind];
  --probes.in_flight;
  if (number == probes.started) probes.is_latest_pending = false;
  if (number < probes.succeeded) return;
  if (!result) {
    if (is_silence(result.error())) {
      if (probes.errors == 0) probes.error = std::move(result).error();
      return;
    }
    if (probes.errors++ == 0) probes.first_error = begun;
    probes.error = std::move(result).error();
    if (!probes.silent_since) probes.silent_since = begun;
    return;
  }
  const Duration latency = observed_time() - begun;
  // The latency of a call that outlasted an outage does not describe the store.
  if (latency < silence_limit()) record_latency(latency);
  if (kind == kRead) read_latency_ = latency;
  if (kind == kWrite) store_->health.record_write({});
  probes.succeeded = number;
  probes.silent_since.reset();
  probes.error.reset();
  probes.errors = 0;
}

void FailureDetector::record_latency(Duration latency) {
  const Duration now = observed_time();
  samples_.push_back({.time = now, .latency = latency});
  while (samples_.size() > kMaxLatencySamples || now - samples_.front().time > kLatencyWindow) {
    samples_.pop_front();
  }
  std::vector<Duration> latencies;
  for (const Sample& sample : samples_) latencies.push_back(sample.latency);
  const auto p99 = latencies.end() - 1 - std::ssize(latencies) / 100;
  std::ranges::nth_element(latencies, p99);
  p99_ = *p99;
}

}  // namespace godwit::group
