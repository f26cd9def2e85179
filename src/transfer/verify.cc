#include "transfer/verify.h"

#include <utility>

#include "store/etag.h"
#include "transfer/content_check.h"
#include "transfer/diff_run.h"

namespace godwit::transfer {
namespace {

enum class OnProblem : std::uint8_t { report, repair };

/// One verification run, which can also repair each problem as it is found.
class CheckRun final : public DiffRun {
 public:
  CheckRun(const Context& context, StorePair stores, const SyncOptions& options, Observer& observer,
           VerifyLevel level, OnProblem on_problem)
      : DiffRun(context, stores, options, observer),
        level_(level),
        repairs_(on_problem == OnProblem::repair) {}

  Task<RepairSummary> verify(std::string prefix) {
    GODWIT_CO_TRY(SyncSummary summary, co_await execute(std::move(prefix)));
    found_.listing_error = std::move(summary.listing_error);
    found_.interrupted = std::move(summary.interrupted);
    found_.elapsed = summary.elapsed;
    co_return RepairSummary{std::move(found_), summary.progress, std::move(summary.delete_refused)};
  }

  void pair(ListEntry* source, ListEntry* target) override {
    if (source != nullptr) extras_.mark_source_non_empty();
    if (!is_selected(source != nullptr ? *source : *target)) return;
    ++found_.total;
    ++progress_.total;
    if (source == nullptr) {
      found_extra(std::move(*target));
    } else if (target == nullptr) {
      found_bad(EventKind::missing, std::move(*source));
    } else {
      if (repairs_) (void)gate_.takes(*source, target);
      compare(std::move(*source), std::move(*target));
    }
  }

  Task<void> wait_for_capacity() override {
    GODWIT_CO_CHECK(co_await DiffRun::wait_for_capacity());
    co_return co_await observer_.wait_for_capacity();
  }

  Task<Bytes> run(const Job& job) override {
    if (!job.target) co_return co_await copy(job);
    Bytes read = 0;
    const Result<PairClass> found =
        co_await check_objects(context_, stores_, job.source.key, level_, read);
    found_.bytes_read += read;
    if (!found && found.error().retry() == Retry::later && job.tries < kMaxReadAttempts) {
      co_return fail(Error(found.error()));
    }
    bool is_skipped = false;
    if (!found) is_skipped = co_await skip_if_unavailable(job, found.error());
    if (is_skipped) {
      ++found_.unproven;
      co_return read;
    }
    const bool bad = !count(job, found);
    // Copy in a separate job, so that a retry of the copy does not count the problem again.
    if (bad && repairs_) push_copy(job.source);
    co_return read;
  }

  void gave_up(const Job& job, const Error& error) override {
    if (!job.target) return DiffRun::gave_up(job, error);
    count(job, fail(Error(error)));
    if (repairs_) push_copy(job.source);
  }

 private:
  static constexpr std::size_t kMaxReadAttempts = 3;

  void compare(ListEntry source, ListEntry target) {
    const Verdict verdict = comparison_.content(source, target);
    if (verdict == Verdict::different) {
      found_bad(EventKind::different, std::move(source));
    } else if (level_ == VerifyLevel::listing) {
      if (is_doubtful(source.etag) || is_doubtful(target.etag)) {
        found_bad(EventKind::doubtful, std::move(source));
        return;
      }
      ++(verdict == Verdict::same ? found_.same : found_.unproven);
      ++progress_.skipped;
    } else {
      jobs_.push({std::move(source), std::make_unique<ListEntry>(std::move(target))});
    }
  }

  /// Counts and reports the result of a check. Returns true if no repair is needed.
  bool count(const Job& job, const Result<PairClass>& found) {
    if (!found) {
      ++found_.unreadable;
      report(EventKind::unreadable, job.source, &found.error());
      return false;
    }
    switch (*found) {
      case PairClass::same:
        ++found_.same;
        ++progress_.skipped;
        return true;
      case PairClass::different:
        ++found_.different;
        report(EventKind::different, job.source);
        return false;
      case PairClass::metadata_only:
        ++found_.metadata_only;
        report(EventKind::metadata_only, job.source);
        return false;
    }
    std::unreachable();
  }

  void found_bad(EventKind kind, ListEntry source) {
    ++(kind == EventKind::missing    ? found_.missing
       : kind == EventKind::doubtful ? found_.doubtful
                                     : found_.different);
    report(kind, source);
    if (!repairs_ || (kind == EventKind::missing && gate_.takes(source, nullptr))) return;
    jobs_.push({.source = std::move(source), .replaces = kind != EventKind::missing});
  }

  /// Queues a copy that replaces an existing target object.
  void push_copy(ListEntry source) { jobs_.push({.source = std::move(source), .replaces = true}); }

  void found_extra(ListEntry target) {
    ++found_.extra;
    report(EventKind::extra, target);
    if (repairs_ && options_.extra == Extra::remove) extras_.add(std::move(target.key));
  }

  VerifyLevel level_;
  bool repairs_;
  VerifySummary found_;
};

}  // namespace

bool VerifySummary::clean() const {
  return missing + extra + different + doubtful + metadata_only + unreadable == 0 &&
         !listing_error && !interrupted;
}

Task<VerifySummary> verify(const Context& context, Store& source, Store& target,
                           const VerifyOptions& options, Observer& observer) {
  const StorePair stores{source, target};
  GODWIT_CO_CHECK(check_pair(stores));
  const SyncOptions settings{
      .transfer = options.transfer, .filter = options.filter, .run = Run::dry};
  CheckRun verification(context, stores, settings, observer, options.level, OnProblem::report);
  GODWIT_CO_TRY(RepairSummary summary, co_await verification.verify(options.prefix));
  co_return std::move(summary.found);
}

Task<RepairSummary> repair(const Context& context, Store& source, Store& target,
                           const RepairOptions& options, Observer& observer) {
  const StorePair stores{source, target};
  GODWIT_CO_CHECK(check_pair(stores));
  GODWIT_CO_TRY(const std::shared_ptr<void> lock,
                co_await lock_pair(context, stores, options.verify.transfer.state_directory));
  const SyncOptions settings{.transfer = options.verify.transfer,
                             .filter = options.verify.filter,
                             .extra = options.extra,
                             .max_delete = options.max_delete,
                             .run = options.run};
  CheckRun verification(context, stores, settings, observer, options.verify.level,
                        OnProblem::repair);
  co_return co_await verification.verify(options.verify.prefix);
}

}  // namespace godwit::transfer
