#include "transfer/sync.h"

#include <utility>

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

/// One sync run: consumes the diff, queues a job per differing object, and finally deletes extras.
class Sync final : public DiffSink, public Work {
 public:
  Sync(const Context& context, StorePair stores, const SyncOptions& options, Observer& observer)
      : context_(context),
        stores_(stores),
        options_(options),
        observer_(observer),
        began_(context.world().wall_now()),
        comparison_(stores.source.capabilities(), stores.target.capabilities()),
        slots_(context.world(), options.transfer.transfers),
        types_(stores),
        resources_{context.world(), slots_, summary_.progress, observer, types_.annotate()},
        copier_(stores, options.transfer, resources_),
        jobs_(context, options.transfer, slots_, *this),
        gate_(stores.target, jobs_, resources_),
        extras_(context, stores, {options.max_delete, options.empty_source, options.run},
                options.transfer.state_directory, resources_) {}

  Task<SyncSummary> run() {
    const MonoTime start = context_.world().mono_now();
    observer_.on_start(summary_.progress);
    const DiffOptions diff{.listers = options_.transfer.listers};
    const Result<void> listed =
        co_await list_diff(context_, stores_.source, stores_.target, diff, *this);
    summary_.progress.listing_done = listed.has_value();
    gate_.finish(listed);
    co_await jobs_.join();
    RunErrors shortfall = run_errors_of(context_, listed, jobs_);
    GODWIT_CO_CHECK(co_await flush());
    GODWIT_CO_CHECK(co_await extras_.remove(shortfall, jobs_));
    summary_.listing_error = std::move(shortfall.listing_error);
    summary_.interrupted = std::move(shortfall.interrupted);
    summary_.delete_refused = std::move(shortfall.delete_refused);
    summary_.elapsed = context_.world().mono_now() - start;
    co_return std::move(summary_);
  }

  void pair(ListEntry* source, ListEntry* target) override {
    if (source == nullptr) {
      const bool due = options_.extra == Extra::remove && options_.filter.takes(*target, began_);
      if (due) extras_.add(std::move(target->key));
      return;
    }
    extras_.source_has_some();
    if (!options_.filter.takes(*source, began_)) return;
    ++summary_.progress.total;
    if (gate_.takes(*source, target)) return;
    Job job;
    job.replaces = target != nullptr;
    if (target != nullptr) {
      const Decision decision = comparison_.decide(*source, *target, options_.compare);
      if (decision == Decision::leave) {
        ++summary_.progress.skipped;
        return;
      }
      if (decision != Decision::copy) job.target = std::make_unique<ListEntry>(std::move(*target));
    }
    summary_.progress.bytes_queued += source->size;
    job.source = std::move(*source);
    jobs_.push(std::move(job));
  }

  void left_out(const std::string& key, std::string_view what) override {
    extras_.leave_out(key, what, options_.filter);
  }

  Task<void> room() override {
    co_await jobs_.room();
    GODWIT_CO_CHECK(context_.check());
    co_return co_await extras_.spill();
  }

  Task<Bytes> run(const Job& job) override {
    if (job.target) {
      GODWIT_CO_TRY(const bool same, co_await is_same(job.source, *job.target));
      if (same) {
        ++summary_.progress.skipped;
        co_return Bytes{0};
      }
    }
    if (options_.run == Run::dry) {
      tell(EventKind::would_copy, job, nullptr);
      ++summary_.progress.replicated;
      co_return Bytes{0};
    }
    const std::string& key = job.source.key;
    if (job.replaces) co_await types_.keep(context_, key, key);
    Result<Bytes> moved = co_await copier_.copy(context_, job.source, key);
    types_.forget(key);
    if (!moved) {
      const std::string excuse =
          co_await skip_reason(context_, stores_.source, job.source.key, moved.error());
      if (excuse.empty()) co_return fail(std::move(moved).error());
      ++summary_.progress.skipped;
      tell(EventKind::note, job, &moved.error(), excuse);
      co_return Bytes{0};
    }
    ++summary_.progress.replicated;
    tell(EventKind::copied, job, nullptr);
    co_return moved;
  }

  void retrying(const Job& job, const Error& error) override {
    ++summary_.progress.retries;
    tell(EventKind::retried, job, &error);
  }

  void gave_up(const Job& job, const Error& error) override {
    const bool waits = options_.extra == Extra::remove && extras_.defer_copy(job.source, error);
    if (waits) return;
    ++summary_.progress.failed;
    tell(EventKind::failed, job, &error);
  }

 private:
  Task<bool> is_same(const ListEntry& source, const ListEntry& target) {
    switch (comparison_.decide(source, target, options_.compare)) {
      case Decision::leave: co_return true;
      case Decision::copy: co_return false;
      case Decision::ask_time: co_return co_await same_time(context_, stores_, source, target);
      case Decision::ask_content:
        co_return co_await same_content(context_, stores_, source, target);
      case Decision::ask_permissions:
        co_return co_await same_permissions(context_, stores_, source.key);
    }
    std::unreachable();
  }

  void tell(EventKind kind, const Job& job, const Error* error, std::string_view message = {}) {
    const Event event{.kind = kind,
                      .key = job.source.key,
                      .bytes = job.source.size,
                      .error = error,
                      .message = message};
    observer_.on_event(event);
  }

  /// Makes the copies durable, including any unsynced copies left by a killed run.
  Task<void> flush() {
    if (options_.run == Run::dry) co_return Result<void>();
    const Context last(context_.world());
    co_return co_await stores_.target.flush(last);
  }

  const Context& context_;
  StorePair stores_;
  const SyncOptions& options_;
  Observer& observer_;
  WallTime began_;
  Comparison comparison_;
  SyncSummary summary_;
  Slots slots_;
  ContentTypes types_;
  CopyResources resources_;
  Copier copier_;
  Jobs jobs_;
  PathGate gate_;
  Extras extras_;
};

}  // namespace

Task<SyncSummary> sync(const Context& context, Store& source, Store& target,
                       const SyncOptions& options, Observer& observer) {
  const StorePair stores{source, target};
  GODWIT_CO_CHECK(check_pair(stores));
  GODWIT_CO_TRY(const std::shared_ptr<void> lock,
                co_await lock_pair(context, stores, options.transfer.state_directory));
  Sync run(context, stores, options, observer);
  co_return co_await run.run();
}

}  // namespace godwit::transfer
