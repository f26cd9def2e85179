#include "transfer/sync.h"

#include <utility>

#include "transfer/content_check.h"
#include "transfer/diff_run.h"

namespace godwit::transfer {
namespace {

/// One sync run, which copies each object that is missing or different at the target.
class Sync final : public DiffRun {
 public:
  using DiffRun::DiffRun;

  void pair(ListEntry* source, ListEntry* target) override {
    if (source == nullptr) {
      const bool is_extra = options_.extra == Extra::remove && is_selected(*target);
      if (is_extra) extras_.add(std::move(target->key));
      return;
    }
    extras_.mark_source_non_empty();
    if (!is_selected(*source)) return;
    ++progress_.total;
    if (gate_.takes(*source, target)) return;
    Job job;
    job.replaces = target != nullptr;
    if (target != nullptr) {
      const Decision decision = comparison_.decide(*source, *target, options_.compare);
      if (decision == Decision::leave) {
        ++progress_.skipped;
        return;
      }
      if (decision != Decision::copy) job.target = std::make_unique<ListEntry>(std::move(*target));
    }
    progress_.bytes_queued += source->size;
    job.source = std::move(*source);
    jobs_.push(std::move(job));
  }

  Task<Bytes> run(const Job& job) override {
    if (job.target) {
      GODWIT_CO_TRY(const bool same, co_await is_same(job.source, *job.target));
      if (same) {
        ++progress_.skipped;
        co_return Bytes{0};
      }
    }
    co_return co_await copy(job);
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
};

}  // namespace

Task<SyncSummary> sync(const Context& context, Store& source, Store& target,
                       const SyncOptions& options, Observer& observer) {
  const StorePair stores{source, target};
  GODWIT_CO_CHECK(check_pair(stores));
  GODWIT_CO_TRY(const std::shared_ptr<void> lock,
                co_await lock_pair(context, stores, options.transfer.state_directory));
  Sync run(context, stores, options, observer);
  co_return co_await run.execute(/*prefix=*/"");
}

}  // namespace godwit::transfer
