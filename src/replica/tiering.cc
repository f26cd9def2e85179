#include "replica/tiering.h"

#include "replica/decide/attributes.h"
#include "replica/format/operation.h"
#include "store/errors.h"
#include "world/for_each.h"

namespace godwit::log {

asio::awaitable<void> Tiering::run(Context context) {
  using namespace std::chrono_literals;
  const Duration age = parts_.store.capabilities().tiers.cold_after.value_or(24h);
  const Duration interval = std::clamp<Duration>(age / 4, 1s, 6h);
  // The installer moves nothing while the requests of an earlier process can arrive.
  Duration pause = std::max(std::min<Duration>(interval, 1min),
                            parts_.installer.late_until() - context.world().mono_now());
  while (co_await context.sleep(pause)) {
    const std::uint64_t before = examined_;
    Result<void> swept = co_await sweep(context);
    // No entry records a move, so a process without this catalog learns of it from a checkpoint.
    if (examined_ != before) {
      const Result<void> written = co_await parts_.checkpointer.write_if_due(context, {});
      if (swept) swept = written;
    }
    parts_.failures.record({"move objects to a cold class", parts_.store.identity().url}, swept);
    pause = swept ? interval : std::max<Duration>(interval, 1min);
    if (!swept && !is_lasting(swept.error())) pause = std::min<Duration>(pause, 30min);
  }
}

/// Moves the bodies that are due, and returns the last failure. The service may refuse the class or
/// be down, so a few failures end the sweep. The next sweep then continues after those bodies.
Task<void> Tiering::sweep(const Context& context) {
  constexpr std::size_t kPageSize = 1000;
  constexpr std::size_t kConcurrentMoves = 8;
  constexpr int kMaxFailures = 16;
  const std::string all_keys;
  const bool is_resumed = !cursor_.key.empty();
  Result<void> result;
  int failed = 0;
  for (const format::Table table : {format::OBJECT, format::VERSION, format::RETAINED}) {
    if (table < cursor_.table) continue;
    if (table > cursor_.table) cursor_ = {.table = table};
    for (bool has_more = true; has_more;) {
      GODWIT_CO_TRY(const auto rows,
                    co_await parts_.catalog.scan(context, all_keys, cursor_, kPageSize));
      const auto visit = [&](std::size_t i) -> Task<void> {
        cursor_ = RowKey::of(rows[i]);
        const Result<void> moved = co_await move_if_due(context, rows[i]);
        if (moved) co_return moved;
        result = moved;
        const bool is_class_refused = moved.error().code() == Code::invalid_argument;
        co_return ++failed < kMaxFailures && !is_class_refused ? Result<void>() : moved;
      };
      GODWIT_CO_CHECK(
          co_await for_each_index(context.world(), rows.size(), kConcurrentMoves, visit));
      has_more = rows.size() == kPageSize;
    }
  }
  cursor_ = {};
  // A success must include the bodies that have failed before.
  if (result && is_resumed) result = co_await sweep(context);
  co_return result;
}

Task<void> Tiering::move_if_due(const Context& context, const format::Row& row) {
  const Duration age = context.world().wall_now() - modified_of(row);
  // A library or an imported object can have any text there, such as an archive class.
  std::string label = class_of(row);
  if (coldness_of(label) == kStorageClasses.size()) label.clear();
  const std::string wanted =
      parts_.store.capabilities().tiers.class_for(label, age, row.body().size());
  if (wanted.empty() || row.body().size() == 0) co_return Result<void>();
  GODWIT_CO_TRY(const auto body, co_await parts_.catalog.locate(context, row.body().id()));
  if (!body || body->storage_class() == wanted || body->is_pending() || !has_place(*body))
    co_return Result<void>();
  const Result<void> moved = co_await parts_.installer.change_class(context, row, wanted);
  examined_ += moved ? 1 : 0;
  if (moved) co_return moved;
  // The installer deals with a body that is damaged, has vanished or has been replaced.
  const bool is_damaged = moved.error().code() == Code::corrupted;
  const bool is_gone = replica::is_not_found(moved) || is_unmet_condition(moved.error());
  if (is_damaged) parts_.installer.repair(*body);
  if (is_gone) parts_.installer.suspect(*body);
  co_return is_damaged || is_gone ? Result<void>() : moved;
}

}  // namespace godwit::log
