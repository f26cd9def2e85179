#include "replica/upkeep/hole_filler.h"

#include <algorithm>
#include <utility>

#include "replica/copy/body_finder.h"
#include "world/for_each.h"

namespace godwit::replica {

Task<void> HoleFiller::fill_all(const Context& context, Due due) {
  const std::uint64_t count = core_.catalog.self().holes;
  const bool has_work = opened_ != holes_.opened() || count_ != count ||
                        core_.world.wall_now() >= next_due_ || (due == Due::all && count > 0);
  if (!has_work || !core_.roles.has_primary) co_return Result<void>();
  opened_ = holes_.opened();
  count_ = count;
  next_due_ = WallTime::max();
  Result<void> walked = co_await walk(context, due);
  if (!walked) next_due_ = {};
  co_return walked;
}

Task<void> HoleFiller::walk(const Context& context, Due due) {
  constexpr std::size_t kMaxFills = 16;
  for (std::string after;;) {
    GODWIT_CO_TRY(const std::vector<catalog::HoleRow> rows,
                  co_await core_.catalog.holes(context, after));
    if (rows.empty()) co_return Result<void>();
    const auto visit_one = [&](std::size_t i) { return visit(context, rows[i], due); };
    GODWIT_CO_CHECK(co_await for_each_index(core_.world, rows.size(), kMaxFills, visit_one));
    after = rows.back().key;
  }
}

Task<void> HoleFiller::visit(const Context& context, const catalog::HoleRow& row, Due due) {
  GODWIT_CO_CHECK(context.check());
  if (!row.entry.stored.is_hole()) {
    GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, row.key));
    co_return co_await holes_.forget(context, held);
  }
  WallTime next = row.hole.next_try;
  if (due == Due::all || next <= core_.world.wall_now()) {
    core_.report("fill a hole yet", co_await fill(context, row.key));
    next = holes_.next_try(row.hole.tries + 1);
  }
  next_due_ = std::min(next_due_, next);
  co_return Result<void>();
}

Task<void> HoleFiller::fill(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(context, key));
  if (!entry.stored.is_hole()) co_return Result<void>();
  Result<void> filled = co_await attempt(context, held);
  if (filled) {
    core_.world.mark("a hole is filled");
    co_return co_await holes_.forget(context, held);
  }
  GODWIT_CO_TRY(catalog::Hole hole, co_await holes_.find(context, key));
  // An outage of the source must not hide why the hole exists.
  if (is_refusal(filled.error())) hole.cause = filled.error().to_string();
  if (filled.error().reason() == Reason::hole) {
    const std::string lack = missing_body(key).to_string();
    if (!hole.cause.contains(lack)) hole.cause = lack + "; earlier: " + hole.cause;
  }
  hole.next_try = holes_.next_try(++hole.tries);
  GODWIT_CO_CHECK(co_await holes_.update(context, held, std::move(hole)));
  co_return filled;
}

Task<void> HoleFiller::attempt(const Context& context, const Held& held) {
  GODWIT_CO_CHECK(co_await reconciler_.reconcile(context, held));
  GODWIT_CO_TRY(const catalog::Entry entry,
                co_await core_.catalog.find_latest(context, held.key()));
  if (!entry.stored.is_hole()) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Hole hole, co_await holes_.find(context, held.key()));
  const transfer::Precondition replaced = unchanged(hole.leftover);
  const auto stored = co_await installer_.reinstall(context, held, replaced, kHoleSource);
  if (stored) co_return Result<void>();
  GODWIT_CO_CHECK(co_await intents_.give_up(context, held));
  co_return std::unexpected(stored.error());
}

}  // namespace godwit::replica
