#include "primary/conflict.h"

#include "crdt/merge.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "replica/decide/history.h"

namespace godwit::log {
namespace {

using format::Row;

/// The result of a merger, and the ID of the primary's body that the result includes.
struct Merged {
  Row version;
  std::string input;
};

bool conflicts(const Row& item, const OptionalRow& current) {
  return !item.has_replaces() || item.replaces() != (current ? current->body().id() : "");
}

Verdict verdict_of(ConflictPolicy policy, const Row& item, const KeyHistory& history) {
  const OptionalRow& current = history.current();
  if (!current && !history.tombstone()) return Verdict::target;
  const WallTime own =
      current ? modified_of(*current) : HybridTime{history.tombstone()->time()}.wall();
  return judge_conflict(policy, modified_of(item) > own, !current);
}

Result<void> decide_external_write(Draft& draft, const RowKey& key, ConflictPolicy policy,
                                   const std::optional<Merged>& merged) {
  GODWIT_TRY(OptionalRow item, draft.rows.find(key));
  if (!item || !item->awaits_replay()) return {};
  GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key.key));
  const OptionalRow replaced = history.current();
  const bool is_conflict = conflicts(*item, replaced);
  draft.entry.set_ends_conflict(is_conflict);
  if (policy == ConflictPolicy::merge && replaced && !merged) policy = ConflictPolicy::manual;
  const Verdict verdict = is_conflict ? verdict_of(policy, *item, history) : Verdict::target;
  if (verdict == Verdict::primary) {
    item->set_awaits_replay(false);
    draft.put(*std::move(item));
    return {};
  }
  if (merged && (verdict != Verdict::merge || replaced->body().id() != merged->input))
    return fail(Code::precondition_failed, "the key has changed during a merge");
  draft.erase(key);
  Row version;
  *version.mutable_body() = item->body();
  *version.mutable_attributes() = item->attributes();
  version.set_is_body_optional(true);
  GODWIT_CHECK(history.put(merged ? merged->version : version));
  const auto keeps_replaced = [&](const Row& row) {
    return row.body().id() == replaced->body().id();
  };
  if (is_conflict && replaced && !merged &&
      std::ranges::none_of(draft.entry.rows(), keeps_replaced))
    draft.put(review_item(*replaced));
  return {};
}

/// Returns the merged bytes and sets their `metadata`, or returns nothing if the merger refuses.
Task<std::optional<std::string>> merge_bodies(const Context& context, Replica& primary,
                                              const Merger& merger, const Row& ours,
                                              const Row& theirs, Metadata& metadata) {
  if (std::max(size_of(ours), size_of(theirs)) > kLargestMergeBody) co_return std::nullopt;
  MergeInput input;
  for (const auto& [row, side] : {std::pair(&theirs, &input.theirs), {&ours, &input.ours}}) {
    const RowFinder find = [row](const Rows& rows) { return rows.find(RowKey::of(*row)); };
    GODWIT_CO_TRY(const Replica::Object object, co_await primary.get(context, find));
    GODWIT_CO_TRY(side->body, co_await read_all(*object.content.body, kLargestMergeBody));
    side->version = {kOnlyEpoch, HybridTime::at(modified_of(*row)), ""};
    metadata = object.content.info.metadata;
  }
  input.content_type = metadata.content_type;
  Result<std::string> bytes = co_await run_blocking(context.world(), [&] { return merger(input); });
  co_return bytes ? std::optional(*std::move(bytes)) : std::nullopt;
}

}  // namespace

Task<void> take_external_write(const Context& context, Replica& primary, const Policy& policy,
                               const Row& item) {
  const ConflictPolicy on_conflict = policy.on_conflict.value_or(ConflictPolicy::primary_wins);
  const RowKey name{.key = item.key()};
  GODWIT_CO_TRY(const OptionalRow current, co_await primary.catalog().find(context, name));
  Metadata metadata;
  std::optional<std::string> bytes;
  if (on_conflict == ConflictPolicy::merge && current && conflicts(item, current)) {
    GODWIT_CO_TRY(bytes,
                  co_await merge_bodies(context, primary, policy.merger, *current, item, metadata));
  }
  std::optional<Merged> merged;
  std::vector<StagedBody> bodies;
  if (bytes) {
    transfer::PrefetchedBody content{.begun = *std::move(bytes), .is_whole = true};
    const Destination to{item.key(), metadata, primary.new_id(item.key())};
    GODWIT_CO_TRY(bodies.emplace_back(), co_await primary.stage(context, to, content));
    merged.emplace().input = current->body().id();
    *merged->version.mutable_body() = bodies.back().body;
    (*merged->version.mutable_attributes() = attributes_of(metadata)).set_etag(bodies.back().etag);
  }
  context.world().mark("the primary decides about another program's write at a target");
  const RowKey key = RowKey::of(item);
  const auto decision = [&](Draft& draft) {
    return decide_external_write(draft, key, on_conflict, merged);
  };
  co_return co_await primary.write(context, decision, std::move(bodies));
}

}  // namespace godwit::log
