#include "replica/trust/survey.h"

#include <utility>
#include <vector>

#include "replica/trust/classify.h"
#include "replica/trust/differences.h"
#include "store/objects.h"
#include "world/window.h"

namespace godwit::replica {
namespace {

/// One pass over a store.
class Surveyor {
 public:
  Surveyor(const ReplicaCore& core, SurveyBounds bounds) : core_(core), bounds_(bounds) {}

  Task<Survey> run(const Context& context) {
    Differences differences(core_.store, core_.catalog,
                            {.prefix = "", .changed_after = bounds_.marked});
    std::uint64_t examined = 0;
    Window window(core_.world);
    while (!differences.has_ended()) {
      GODWIT_CO_CHECK(context.check());
      GODWIT_CO_TRY(const std::vector<Mismatch> batch, co_await differences.next(context));
      examined += batch.size();
      const auto examine_one = [&](std::size_t i) { return try_examine(context, batch[i]); };
      GODWIT_CO_CHECK(co_await window.for_each(batch.size(), examine_one));
    }
    survey_.present += differences.total() - examined;
    co_return survey_;
  }

 private:
  Task<void> try_examine(const Context& context, const Mismatch& mismatch) {
    const Result<void> examined = co_await examine(context, mismatch);
    // An unreadable object is no evidence for either side. The scan that follows reports it.
    if (!examined && affects_only_one_key(examined.error().code())) co_return Result<void>();
    co_return examined;
  }

  Task<void> examine(const Context& context, const Mismatch& mismatch) {
    // Read the catalog before the store, so that a concurrent write never looks like a rollback.
    const catalog::VersionVector clock = core_.catalog.self().clock;
    GODWIT_CO_TRY(const catalog::KeyState state,
                  co_await core_.catalog.find(context, mismatch.key));
    if (state.pending || state.stored.is_hole()) co_return Result<void>();
    const KeyRecord record{.expected = core_.winner(state.record.versions),
                           .stored = state.stored,
                           .seen = seen(state.record, clock),
                           .has_late_writes = !core_.store.capabilities().no_late_writes};
    if (!mismatch.is_listed) {
      const bool is_expected = record.expected && record.stored.gap == catalog::Gap::none;
      if (is_expected && mismatch.position <= bounds_.lost) ++survey_.missing;
      co_return Result<void>();
    }
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, core_.store, mismatch.key));
    if (object) count_object(*object, record, mismatch.position);
    co_return Result<void>();
  }

  void count_object(const ObjectInfo& info, const KeyRecord& record,
                    catalog::FeedPosition position) {
    const FoundObject object{core_.stamp(info, info.key), info.size, info.modified};
    const bool has_expected_stamp =
        object.stamp && record.expected && object.stamp->dot == record.expected->dot;
    const bool is_recorded =
        record.stored.etag.empty() ? has_expected_stamp : info.etag == record.stored.etag;
    if (is_recorded) {
      if (!has_expected_stamp || position <= bounds_.marked) ++survey_.present;
    } else if (object.stamp && !has_expected_stamp && !is_edited(object, record)) {
      if (record.seen.covers(object.stamp->dot)) ++survey_.replaced;
    } else {
      ++survey_.present;
      if (is_backdated(object, record)) ++survey_.backdated;
    }
  }

  const ReplicaCore& core_;
  const SurveyBounds bounds_;
  Survey survey_;
};

}  // namespace

Remedy remedy_for(const Survey& survey) {
  if (survey.present == 0 || survey.replaced > 0) return Remedy::refill;
  const bool may_have_lost_data = survey.backdated > 0 || survey.missing > survey.present;
  return may_have_lost_data ? Remedy::hold_removals : Remedy::import_changes;
}

Task<Survey> survey_store(const Context& context, const ReplicaCore& core, SurveyBounds bounds) {
  Surveyor surveyor(core, bounds);
  co_return co_await surveyor.run(context);
}

}  // namespace godwit::replica
