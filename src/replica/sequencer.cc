#include "replica/sequencer.h"

#include "replica/log/frame.h"

namespace godwit::log {

/// A write from its arrival until its append.
struct Sequencer::Write {
  const Context& context;
  const Decision& decision;
  std::vector<StagedBody> bodies = {};
  bool awaits_commit = false;
  HybridTime time = {};
  WallTime now = {};
  Result<format::Entry> entry = {};
  Epoch epoch = {};
  std::optional<Position> awaited = {};  ///< once decided: the last entry that it depends on
};

/// The catalog's rows, overlaid with those of the tail. The catalog may apply entries of the tail
/// meanwhile, which changes no result.
class Sequencer::RowsWithTail final : public Rows {
 public:
  RowsWithTail(const CatalogRows& stored, const TailRows& tail) : stored_(stored), tail_(tail) {}

  Result<OptionalRow> find(const RowKey& key) const override {
    const auto changed = tail_.find({key.table, key.name()});
    if (changed == tail_.end()) return stored_.find(key);
    if (changed->second.row.is_tombstone()) return std::nullopt;
    return changed->second.row;
  }

  Result<OptionalRow> first(format::Table table, std::string_view prefix,
                            std::string_view after) const override {
    OptionalRow found;
    GODWIT_CHECK(stored_.walk(table, prefix, after, [&](format::Row& row) {
      if (!tail_.contains(id_of(row))) found = std::move(row);
      return kv::WalkStep{.stops = found.has_value()};
    }));
    const std::string start = std::max(std::string(prefix), std::string(after) + '\0');
    for (auto at = tail_.lower_bound({table, start}); at != tail_.end(); ++at) {
      const auto& [its_table, name] = at->first;
      if (its_table != table || !name.starts_with(prefix)) break;
      if (found && RowKey::of(*found).name() < name) break;
      if (!at->second.row.is_tombstone()) return at->second.row;
    }
    return found;
  }

 private:
  const CatalogRows& stored_;
  const TailRows& tail_;
};

Error primary_has_moved() {
  return Error(Code::unavailable, "the primary has moved").with(Outcome::not_applied);
}

void Sequencer::begin_epoch(const Epoch& epoch, Listener listener) {
  GODWIT_ASSERT(!epoch_ && parts_.journal.unapplied() == 0);
  epoch_ = epoch;
  clock_.emplace(HybridClock({}, {parts_.journal.received().time()}));
  listener_ = std::move(listener);
}

void Sequencer::end_epoch() {
  if (epoch_) last_commit_ = {*epoch_, parts_.journal.applied().end().index};
  epoch_.reset();
  listener_ = nullptr;
  parts_.journal.commit(0);
  parts_.journal.wake();
}

Result<void> Sequencer::admit() const {
  GODWIT_CHECK(parts_.run.admit());
  if (const Error* const fault = parts_.journal.fault())
    return fail(Error(*fault).with(Outcome::not_applied));
  if (!epoch_) return fail(primary_has_moved());
  return {};
}

asio::awaitable<void> Sequencer::enqueue(Write& write) {
  queued_.push_back(&write);
  while (!write.awaited) {
    if (is_deciding_) {
      co_await decided_.wait();
    } else {
      co_await decide_queued();
    }
  }
}

Task<void> Sequencer::write(const Context& context, Decision decision,
                            std::vector<StagedBody> bodies) {
  Write write{context, decision, std::move(bodies), /*awaits_commit=*/true};
  co_await enqueue(write);
  write.bodies.clear();
  const bool is_appended = write.entry && write.entry->has_position();
  if (auto waited = co_await wait(context, *write.awaited); !waited)
    co_return fail(
        std::move(waited).error().with(is_appended ? Outcome::unknown : Outcome::not_applied));
  if (!write.entry) co_return fail(std::move(write.entry).error().with(Outcome::not_applied));
  co_return Result<void>();
}

Task<void> Sequencer::submit(const Context& context, Decision decision) {
  Write write{context, decision};
  co_await enqueue(write);
  co_return write.entry ? Result<void>() : fail(std::move(write.entry).error());
}

Task<void> Sequencer::drain(const Context& context) {
  if (!epoch_) co_return Result<void>();
  co_return co_await wait(context, {*epoch_, parts_.journal.received().end().index});
}

/// Decides and appends all queued writes, with at most one job on the blocking pool.
asio::awaitable<void> Sequencer::decide_queued() {
  is_deciding_ = true;
  const Context unlimited(world_);
  // Under load, the writes that arrive during one commit share a read, a segment and a transaction.
  constexpr Duration kMaxGatherTime = std::chrono::milliseconds(25);
  const auto is_idle = [this] { return parts_.journal.unapplied() == 0; };
  if (parts_.catalog.is_remote() && !is_idle() && queued_.front()->awaits_commit)
    std::ignore =
        co_await parts_.journal.wait_until(unlimited.with_timeout(kMaxGatherTime), is_idle);
  Position last{epoch_.value_or(Epoch()), parts_.journal.received().end().index};
  if (std::exchange(tail_epoch_, last.epoch) != last.epoch) tail_.clear();
  const std::uint64_t applied = parts_.journal.applied().end().index;
  std::erase_if(tail_, [applied](const auto& row) { return row.second.index <= applied; });
  std::vector<Write*> writes;
  for (Write* const write : std::exchange(queued_, {})) {
    Result<void> admitted = write->context.check();
    if (admitted) admitted = admit();
    if (admitted) {
      write->time = clock_->tick(write->now = world_.wall_now());
      write->epoch = last.epoch;
      writes.push_back(write);
    } else {
      write->entry = fail(std::move(admitted).error());
      write->awaited.emplace();
    }
  }
  std::span<Write* const> undecided = writes;
  if (parts_.catalog.is_remote()) {
    std::vector<RowKey> rows;
    std::vector<std::string> bodies;  // for the entries' transaction
    for (const Write* const write : writes) {
      for (const StagedBody& body : write->bodies) {
        bodies.push_back(body.body.id());
        rows.push_back({.key = body.location.key()});
        if (options_.keeps_tombstones) rows.push_back({format::DELETED, body.location.key()});
      }
    }
    // After an error, each decision fails on its own.
    std::ignore = co_await parts_.catalog.prefetch(unlimited, rows, bodies);
  }
  std::ignore = co_await parts_.catalog.read(unlimited, [&](const CatalogRows& stored) {
    decide(stored, undecided, last);
    return true;
  });
  for (Write* const write : writes) append(*write);
  is_deciding_ = false;
  decided_.notify_all();
}

/// Decides `writes` in order, and removes them, until `stored` would have to block.
void Sequencer::decide(const CatalogRows& stored, std::span<Write* const>& writes, Position& last) {
  const RowsWithTail rows(stored, tail_);
  for (; !writes.empty(); writes = writes.subspan(1)) {
    Write& write = *writes.front();
    Draft draft{rows, write.now, options_.keeps_versions, options_.keeps_tombstones};
    *draft.entry.mutable_position() = to_message({last.epoch, last.index + 1});
    draft.entry.set_time(write.time.value);
    Result<void> decided = write.decision(draft);
    if (decided && options_.amend) decided = options_.amend(draft);
    if (stored.has_missed()) return;
    if (decided && draft.entry.ByteSizeLong() > kMaxEntrySize)
      decided = fail(Code::limit_exceeded, "the write changes too many rows");
    if (!decided) write.entry = fail(decided.error());
    if (!decided || draft.entry.rows().empty()) continue;
    ++last.index;
    for (const format::Row& row : draft.entry.rows())
      tail_[id_of(row)] = {stamped(row, draft.entry), last.index};
    write.entry = std::move(draft.entry);
  }
}

void Sequencer::append(Write& write) {
  Journal& journal = parts_.journal;
  if (write.epoch != epoch_ || parts_.run.error()) {
    write.entry = fail(parts_.run.error().value_or(primary_has_moved()));
    write.awaited.emplace();
    return;
  }
  if (write.entry && write.entry->has_position()) {
    GODWIT_ASSERT(write.entry->position().index() == journal.received().end().index + 1);
    Delivery delivery{.bodies = std::exchange(write.bodies, {})};
    delivery.entry.Swap(&*write.entry);
    *write.entry->mutable_position() = delivery.entry.position();
    if (listener_) listener_(delivery.entry, delivery.bodies);
    journal.append(std::move(delivery)).value();
  }
  write.awaited = {write.epoch, journal.received().end().index};
}

/// Waits until the entries of the epoch are applied up to `position`.
Task<void> Sequencer::wait(const Context& context, Position position) {
  const auto is_committed = [&] {
    // A former primary also applies the entries that were never committed.
    const Position commit = epoch_ == position.epoch
                                ? Position{*epoch_, parts_.journal.applied().end().index}
                                : last_commit_;
    return position.index == 0 || (commit.epoch == position.epoch && commit >= position);
  };
  GODWIT_CO_CHECK(co_await parts_.journal.wait_until(
      context, [&] { return is_committed() || epoch_ != position.epoch; }));
  co_return is_committed() ? Result<void>() : fail(primary_has_moved());
}

}  // namespace godwit::log
