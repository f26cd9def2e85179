#include "transfer/verify.h"

#include <utility>

#include "store/etag.h"
#include "transfer/comparison.h"
#include "transfer/content_check.h"
#include "transfer/content_type.h"
#include "transfer/copy.h"
#include "transfer/excuse.h"
#include "transfer/extras.h"
#include "transfer/jobs.h"
#include "transfer/list_diff.h"
#include "transfer/path_gate.h"
#include "transfer/run.h"

namespace godwit::transfer {
namespace {

/// One verification run. After `mend()`, also repairs each problem as it is found.
class Verification final : public DiffSink, public Work {
 public:
  Verification(const Context& context, StorePair stores, const RepairOptions& options,
               Observer& observer)
      : context_(context),
        stores_(stores),
        options_(options),
        observer_(observer),
        began_(context.world().wall_now()),
        comparison_(stores.source.capabilities(), stores.target.capabilities()),
        slots_(context.world(), options.verify.transfer.transfers),
        types_(stores),
        resources_{context.world(), slots_, repair_.progress, observer, types_.annotate()},
        copier_(stores, options.verify.transfer, resources_),
        jobs_(context, options.verify.transfer, slots_, *this),
        gate_(stores.target, jobs_, resources_),
        extras_(context, stores, {options.max_delete, EmptySource::refuse, options.run},
                options.verify.transfer.state_directory, resources_) {}

  void mend() { mends_ = true; }

  Task<RepairSummary> run() {
    const MonoTime start = context_.world().mono_now();
    observer_.on_start(repair_.progress);
    const DiffOptions diff{.listers = options_.verify.transfer.listers,
                           .prefix = options_.verify.prefix};
    const Result<void> listed =
        co_await list_diff(context_, stores_.source, stores_.target, diff, *this);
    repair_.progress.listing_done = listed.has_value();
    gate_.finish(listed);
    co_await jobs_.join();
    RunErrors shortfall = run_errors_of(context_, listed, jobs_);
    GODWIT_CO_CHECK(co_await flush());
    GODWIT_CO_CHECK(co_await extras_.remove(shortfall, jobs_));
    repair_.found.listing_error = std::move(shortfall.listing_error);
    repair_.found.interrupted = std::move(shortfall.interrupted);
    repair_.delete_refused = std::move(shortfall.delete_refused);
    repair_.found.elapsed = context_.world().mono_now() - start;
    co_return std::move(repair_);
  }

  void pair(ListEntry* source, ListEntry* target) override {
    const ListEntry& known = source != nullptr ? *source : *target;
    if (source != nullptr) extras_.source_has_some();
    if (!options_.verify.filter.takes(known, began_)) return;
    ++repair_.found.total;
    ++repair_.progress.total;
    if (source == nullptr) {
      found_extra(std::move(*target));
    } else if (target == nullptr) {
      found_bad(EventKind::missing, std::move(*source));
    } else {
      if (mends_) (void)gate_.takes(*source, target);
      compare(std::move(*source), std::move(*target));
    }
  }

  void left_out(const std::string& key, std::string_view what) override {
    extras_.leave_out(key, what, options_.verify.filter);
  }

  Task<void> room() override {
    co_await jobs_.room();
    GODWIT_CO_CHECK(context_.check());
    GODWIT_CO_CHECK(co_await observer_.room());
    co_return co_await extras_.spill();
  }

  Task<Bytes> run(const Job& job) override {
    if (job.target) {
      Bytes read = 0;
      const Result<PairClass> found =
          co_await check_objects(context_, stores_, job.source.key, options_.verify.level, read);
      repair_.found.bytes_read += read;
      if (!found && found.error().retry() == Retry::later && job.tries < kTriesToRead) {
        co_return fail(Error(found.error()));
      }
      bool excused = false;
      if (!found) excused = co_await skip_if_unavailable(job, found.error());
      if (excused) {
        ++repair_.found.unproven;
        co_return read;
      }
      const bool bad = !count(job, found);
      // Copy in a separate job, so that a retry of the copy does not count the problem again.
      if (bad && mends_) push_copy(job.source);
      co_return read;
    }
    co_return co_await mend_one(job);
  }

  void retrying(const Job& job, const Error& error) override {
    ++repair_.progress.retries;
    tell(EventKind::retried, job.source, &error);
  }

  void gave_up(const Job& job, const Error& error) override {
    if (job.target) {
      (void)count(job, fail(Error(error)));
      if (mends_) push_copy(job.source);
      return;
    }
    const bool waits = options_.extra == Extra::remove && extras_.defer_copy(job.source, error);
    if (waits) return;
    ++repair_.progress.failed;
    tell(EventKind::failed, job.source, &error);
  }

 private:
  static constexpr std::size_t kTriesToRead = 3;

  void compare(ListEntry source, ListEntry target) {
    const Verdict verdict = comparison_.content(source, target);
    if (verdict == Verdict::different) {
      found_bad(EventKind::different, std::move(source));
    } else if (options_.verify.level == VerifyLevel::listing) {
      if (is_doubtful(source.etag) || is_doubtful(target.etag)) {
        found_bad(EventKind::doubtful, std::move(source));
        return;
      }
      ++(verdict == Verdict::same ? repair_.found.same : repair_.found.unproven);
      ++repair_.progress.skipped;
    } else {
      Job job;
      job.source = std::move(source);
      job.target = std::make_unique<ListEntry>(std::move(target));
      jobs_.push(std::move(job));
    }
  }

  /// Counts and reports the result of a check. Returns true if no repair is needed.
  bool count(const Job& job, const Result<PairClass>& found) {
    if (!found) {
      ++repair_.found.unreadable;
      tell(EventKind::unreadable, job.source, &found.error());
      return false;
    }
    switch (*found) {
      case PairClass::same:
        ++repair_.found.same;
        ++repair_.progress.skipped;
        return true;
      case PairClass::different:
        ++repair_.found.different;
        tell(EventKind::different, job.source, nullptr);
        return false;
      case PairClass::metadata_only:
        ++repair_.found.metadata_only;
        tell(EventKind::metadata_only, job.source, nullptr);
        return false;
    }
    std::unreachable();
  }

  void found_bad(EventKind kind, ListEntry source) {
    VerifySummary& found = repair_.found;
    ++(kind == EventKind::missing    ? found.missing
       : kind == EventKind::doubtful ? found.doubtful
                                     : found.different);
    tell(kind, source, nullptr);
    if (!mends_ || (kind == EventKind::missing && gate_.takes(source, nullptr))) return;
    Job job;
    job.source = std::move(source);
    job.replaces = kind != EventKind::missing;
    jobs_.push(std::move(job));
  }

  /// Queues a copy that replaces an existing target object.
  void push_copy(ListEntry source) {
    Job job;
    job.source = std::move(source);
    job.replaces = true;
    jobs_.push(std::move(job));
  }

  void found_extra(ListEntry target) {
    ++repair_.found.extra;
    tell(EventKind::extra, target, nullptr);
    if (mends_ && options_.extra == Extra::remove) extras_.add(std::move(target.key));
  }

  Task<Bytes> mend_one(const Job& job) {
    const bool dry = options_.run == Run::dry;
    Bytes moved = 0;
    if (!dry) {
      const std::string& key = job.source.key;
      if (job.replaces) co_await types_.keep(context_, key, key);
      Result<Bytes> copied = co_await copier_.copy(context_, job.source, key);
      types_.forget(key);
      if (!copied) {
        if (co_await skip_if_unavailable(job, copied.error())) co_return Bytes{0};
        co_return copied;
      }
      moved = *copied;
    }
    ++repair_.progress.replicated;
    tell(dry ? EventKind::would_copy : EventKind::copied, job.source, nullptr);
    co_return moved;
  }

  /// Returns true, after reporting and counting a skip, if `skip_reason` explains the error.
  asio::awaitable<bool> skip_if_unavailable(const Job& job, const Error& error) {
    const std::string excuse =
        co_await skip_reason(context_, stores_.source, job.source.key, error);
    if (excuse.empty()) co_return false;
    ++repair_.progress.skipped;
    tell(EventKind::note, job.source, &error, excuse);
    co_return true;
  }

  /// Makes the repairs durable, even after an interruption.
  Task<void> flush() {
    if (!mends_ || options_.run == Run::dry) co_return Result<void>();
    const Context last(context_.world());
    co_return co_await stores_.target.flush(last);
  }

  void tell(EventKind kind, const ListEntry& entry, const Error* error,
            std::string_view message = {}) {
    const Event event{
        .kind = kind, .key = entry.key, .bytes = entry.size, .error = error, .message = message};
    observer_.on_event(event);
  }

  const Context& context_;
  StorePair stores_;
  const RepairOptions& options_;
  Observer& observer_;
  WallTime began_;
  Comparison comparison_;
  RepairSummary repair_;
  Slots slots_;
  ContentTypes types_;
  CopyResources resources_;
  Copier copier_;
  Jobs jobs_;
  PathGate gate_;
  Extras extras_;
  bool mends_ = false;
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
  const RepairOptions all{.verify = options};
  Verification verification(context, stores, all, observer);
  GODWIT_CO_TRY(RepairSummary summary, co_await verification.run());
  co_return std::move(summary.found);
}

Task<RepairSummary> repair(const Context& context, Store& source, Store& target,
                           const RepairOptions& options, Observer& observer) {
  const StorePair stores{source, target};
  GODWIT_CO_CHECK(check_pair(stores));
  GODWIT_CO_TRY(const std::shared_ptr<void> lock,
                co_await lock_pair(context, stores, options.verify.transfer.state_directory));
  Verification verification(context, stores, options, observer);
  verification.mend();
  co_return co_await verification.run();
}

}  // namespace godwit::transfer
