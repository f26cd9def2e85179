#include "primary/outbox/primary_outbox.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/described.h"
#include "base/integer.h"
#include "base/text.h"
#include "world/test_hooks.h"

namespace godwit::primary {
namespace {

constexpr std::string_view kOutboxKeys = ".godwit/system/events/";
/// The interval between checks of this node's role, and the first delay after a failure.
constexpr Duration kOutboxTick = std::chrono::seconds(1);
constexpr Duration kMaxOutboxBackoff = std::chrono::seconds(8);
/// Limits the reads before a notice is sent, and the delete afterwards.
constexpr Duration kOutboxRecordTimeout = std::chrono::seconds(30);
constexpr std::size_t kKeysPerRound = 1024;
constexpr int kNoticesPerTurn = 16;

/// Returns the prefix that a record's name shares with the other records of its key.
std::string stem_of(const std::string& name) { return name.substr(0, name.rfind('-') + 1); }

/// Returns the first name after `after` that starts with `stem`, or "".
std::string next_name(const std::set<std::string>& names, const std::string& stem,
                      const std::string& after) {
  const auto next = names.upper_bound(after);
  return next != names.end() && next->starts_with(stem) ? *next : "";
}

/// Appends a number to `prefix` that exceeds those of the key's earlier records. A clock can go
/// back in a takeover. The counter includes writes in doubt, and the feed's end outlasts a new
/// counter.
std::string new_name(const std::set<std::string>& names, const std::string& prefix,
                     const catalog::ReplicaState& catalog) {
  for (std::uint64_t number = catalog.last + catalog.counter;; ++number) {
    std::string name = fmt::format("{}{:016X}", prefix, number);
    if (!names.contains(name)) return name;
  }
}

}  // namespace

PrimaryOutbox::PrimaryOutbox(const OutboxTable& records, Executor& executor)
    : records_(records), executor_(executor) {
  if (const auto text = read_test_hook(node_.world, TestHook::max_events))
    max_backlog_ = parse_integer<std::size_t>(*text).value_or(max_backlog_);
}

Task<Receipt> PrimaryOutbox::execute(const Context& context, Member& primary,
                                     group::ClientWrite& write) {
  node_.group.writes().announce(write.key);
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await writing_.acquire(context, write.key));
  Result<Added> added = co_await add_records(context, primary, write);
  if (!added) co_return fail(std::move(added).error().with(Outcome::not_applied));
  Result<Receipt> written = co_await executor_.execute(context, primary, write);
  const bool is_refused = !written && written.error().outcome() == Outcome::not_applied;
  for (const auto& [queue, name] : *added) {
    queue->fresh.insert(stem_of(name));
    // The version's absence at the delivery would be the work of a later request.
    if (is_refused && replica::is_any<replica::DeleteVersion>(write.operation))
      queue->refused.insert(name);
  }
  written_.notify_all();
  co_return written;
}

Task<OutboxRecord> PrimaryOutbox::prepare(const Context& context, Member& primary,
                                          const group::ClientWrite& write) const {
  OutboxRecord record{.key = write.key, .time = node_.world.wall_now()};
  GODWIT_CO_TRY(record.before, co_await records_.observe(context, primary, write.key));
  if (const auto* const removal = std::get_if<replica::DeleteVersion>(&write.operation)) {
    const std::string& id = removal->version;
    GODWIT_CO_TRY(const Observation named,
                  co_await records_.observe(context, primary, write.key, id));
    record.doomed = named.version;
  }
  co_return record;
}

Task<PrimaryOutbox::Added> PrimaryOutbox::add_records(const Context& context, Member& primary,
                                                      const group::ClientWrite& write) {
  group::Subscriptions subscriptions;
  if (!unpack(write.options.subscriptions, subscriptions))
    co_return fail(Code::invalid_argument, "the write's subscriptions are malformed");
  GODWIT_CO_TRY(OutboxRecord record, co_await prepare(context, primary, write));
  const std::string hash = to_hex(sha256(as_bytes(write.key)));
  Added added;
  for (auto& [destination, subscription] : subscriptions) {
    Queue& queue = queue_of(destination);
    const std::string name = new_name(
        queue.names,
        fmt::format("{}{}/{:.32}-{:08X}", kOutboxKeys, destination, hash, node_.role.epoch()),
        primary.replica->self());
    Result<void> kept = fail(Code::limit_exceeded, "the backlog is full");
    if (queue.names.size() < max_backlog_) {
      record.subscription = std::move(subscription);
      kept = co_await records_.write(context, primary, name, &record, write.options.mode);
      queue.names.insert(name);
      added.emplace_back(&queue, name);
      if (kept) continue;
      // Only deletes can make room in a full store.
      const bool is_full =
          kept.error().code() == Code::no_space && kept.error().where().operation == "put";
      if (write.body() != nullptr || !is_full) GODWIT_CO_CHECK(kept);
    }
    ++queue.dropped;
    node_.group.replicas().failures().report(
        {fmt::format("keep an event for '{}'", destination), ""}, kept);
  }
  co_return added;
}

std::vector<std::string> PrimaryOutbox::Queue::next_stems() const {
  std::vector<std::string> stems;
  while (!names.empty() && stems.size() < kKeysPerRound) {
    auto next = names.upper_bound((stems.empty() ? cursor : stems.back()) + '~');
    if (next == names.end()) next = names.begin();
    if (!stems.empty() && stem_of(*next) == stems.front()) break;
    stems.push_back(stem_of(*next));
  }
  return stems;
}

PrimaryOutbox::Queue& PrimaryOutbox::queue_of(const std::string& destination) {
  return queues_.try_emplace(destination, Queue{destination}).first->second;
}

std::map<std::string, group::Backlog> PrimaryOutbox::backlogs() const {
  std::map<std::string, group::Backlog> all;
  for (const auto& [name, queue] : queues_)
    all[name] = {queue.names.size() + queue.kept.size(), queue.dropped};
  return all;
}

/// Returns the local primary if it serves and holds all committed records, or else null.
Member* PrimaryOutbox::ready_primary() const {
  Member& home = node_.group.replicas().home();
  const bool is_ready = records_.check_serving(home, node_.role.epoch()) && !home.lacks_keys &&
                        records_.takeover.has_commits();
  return is_ready ? &home : nullptr;
}

PrimaryOutbox::Term PrimaryOutbox::term_of(const Member& primary) const {
  return {node_.role.epoch(), primary.replica->self().id, records_.takeover.unmerged().size(),
          node_.group.local_view().check_complete().has_value()};
}

asio::awaitable<void> PrimaryOutbox::run(Context context, Send send) {
  send_ = std::move(send);
  TaskGroup tasks(node_.world.executor());
  do {
    Result<void> loaded;
    const Member* const primary = ready_primary();
    if (primary != nullptr && loaded_ != term_of(*primary))
      loaded = co_await load(context, *primary);
    node_.group.replicas().failures().record({"read the undelivered events", ""}, loaded);
    for (auto& [destination, queue] : queues_) {
      if (!node_.group.local_view().is_writer()) queue.names = queue.kept = {};
      if (!std::exchange(queue.has_task, true)) tasks.spawn(drain(context, queue));
    }
  } while (co_await written_.wait(context, node_.world.mono_now() + kOutboxTick));
  co_await tasks.join();
}

/// Adds the records in the primary's catalog to the queues.
Task<void> PrimaryOutbox::load(const Context& context, const Member& primary) {
  const Term term = term_of(primary);
  const std::string prefix(kOutboxKeys);
  const auto add = [this](const std::string& name) {
    std::string_view path = std::string_view(name).substr(kOutboxKeys.size());
    queue_of(std::string(take_until(path, '/'))).names.insert(name);
  };
  for (const auto& [name, intent] : primary.replica->catalog().pending()) {
    if (name.starts_with(prefix)) add(name);
  }
  GODWIT_CO_CHECK(co_await primary.replica->drain(context));
  for (std::string after;;) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const auto rows, co_await primary.replica->rows(context, prefix, after));
    if (rows.empty()) break;
    for (const catalog::CatalogRow& row : rows) {
      if (!row.entry.record.versions.empty()) add(row.key);
    }
    after = rows.back().key;
  }
  for (auto& [destination, queue] : queues_) queue.names.merge(std::exchange(queue.kept, {}));
  loaded_ = term;
  co_return Result<void>();
}

/// Delivers the notices of one destination. A key gets a turn right after each write, however many
/// other keys fail. Sweeps over all keys repeat the failed turns.
asio::awaitable<void> PrimaryOutbox::drain(Context context, Queue& queue) {
  Window window(node_.world);
  Duration pause{};
  MonoTime next_sweep = node_.world.mono_now();
  while (context.check()) {
    // The next sweep meets the same error, and reports it.
    std::ignore = co_await deliver_some(context, queue, window, /*is_sweep=*/false);
    if (node_.world.mono_now() >= next_sweep) {
      const std::uint64_t delivered = queue.delivered;
      const Result<void> swept = co_await deliver_some(context, queue, window, /*is_sweep=*/true);
      report(queue, swept);
      pause = swept ? kOutboxTick : std::clamp(2 * pause, kOutboxTick, kMaxOutboxBackoff);
      if (queue.delivered != delivered) pause = {};
      next_sweep = node_.world.mono_now() + pause;
    }
    if (!queue.fresh.empty()) continue;
    if (!co_await written_.wait(context, next_sweep)) break;
  }
}

/// Makes `status` show a destination that fails or falls far behind.
void PrimaryOutbox::report(const Queue& queue, Result<void> result) const {
  if (result && queue.names.size() >= max_backlog_ / 10)
    result = fail(Code::throttled, "the destination is too slow");
  if (!result) {
    result =
        fail(Error(result.error().code(), fmt::format("{} (waiting: {} of at most {}; dropped: {})",
                                                      result.error().message(), queue.names.size(),
                                                      max_backlog_, queue.dropped))
                 .caused_by(result.error()));
  }
  node_.group.replicas().failures().record(
      {fmt::format("deliver events to '{}'", queue.destination), ""}, result);
}

/// Gives a turn to the next keys of a sweep, or to the fresh keys. Stops at the first error.
Task<void> PrimaryOutbox::deliver_some(const Context& context, Queue& queue, Window& window,
                                       bool is_sweep) {
  Member* const primary = queue.names.empty() ? nullptr : ready_primary();
  // Without enough targets, a record could not be deleted, and would be sent again and again.
  if (primary == nullptr || loaded_ != term_of(*primary) || records_.gate.refusal(*primary)) {
    queue.fresh.clear();
    co_return Result<void>();
  }
  const auto fresh = static_cast<std::ptrdiff_t>(std::min(queue.fresh.size(), kKeysPerRound));
  const std::vector<std::string> stems =
      is_sweep ? queue.next_stems()
               : std::vector(queue.fresh.begin(), std::next(queue.fresh.begin(), fresh));
  const CancelScope until_abandoned(context, node_.role.abandoned());
  co_return co_await window.for_each(stems.size(), [&](std::size_t i) {
    if (is_sweep) queue.cursor = stems[i];
    queue.fresh.erase(stems[i]);
    return deliver_key(until_abandoned.context(), *primary, queue, stems[i]);
  });
}

Task<void> PrimaryOutbox::deliver_key(const Context& context, Member& primary, Queue& queue,
                                      std::string stem) {
  for (int count = 0; count < kNoticesPerTurn; ++count) {
    const std::string name = next_name(queue.names, stem, stem);
    if (name.empty()) break;
    GODWIT_CO_TRY(const Turn turn, co_await deliver(context, primary, queue, name));
    if (turn == Turn::postponed) break;
    if (turn == Turn::kept) queue.kept.insert(name);
    queue.names.erase(name);
    queue.refused.erase(name);
    ++queue.delivered;
  }
  co_return Result<void>();
}

/// Returns the key's next record after `name`, if any.
Task<std::optional<OutboxRecord>> PrimaryOutbox::next_record(const Context& context,
                                                             Member& primary, const Queue& queue,
                                                             std::string name) const {
  while (true) {
    name = next_name(queue.names, stem_of(name), name);
    if (name.empty()) co_return std::nullopt;
    GODWIT_CO_TRY(auto record, co_await records_.read(context, primary, name));
    if (record) co_return record;
  }
}

Task<void> PrimaryOutbox::send_if_serving(const Context& context, Member& primary,
                                          std::uint32_t epoch, const group::Notice& notice) const {
  GODWIT_CO_CHECK(records_.check_serving(primary, epoch));
  co_return co_await send_(context, notice);
}

/// Delivers a key's first record.
Task<PrimaryOutbox::Turn> PrimaryOutbox::deliver(const Context& unlimited, Member& primary,
                                                 Queue& queue, std::string name) {
  Context context = unlimited.with_timeout(kOutboxRecordTimeout);
  const Term term = loaded_;
  const std::uint32_t epoch = std::get<0>(term);
  GODWIT_CO_TRY(const auto record, co_await records_.read(context, primary, name));
  GODWIT_CO_CHECK(records_.check_serving(primary, epoch));
  if (!record) co_return Turn::finished;
  GODWIT_CO_TRY(const auto next, co_await next_record(context, primary, queue, name));

  Observation after = next ? next->before : Observation();
  const std::string id = record->doomed ? record->doomed->id() : "";
  if (!next) {
    if (writing_.held(record->key)) co_return Turn::postponed;
    GODWIT_CO_TRY(const KeyLocks::Held held, co_await writing_.acquire(context, record->key));
    GODWIT_CO_TRY(after, co_await records_.observe(context, primary, record->key, id));
  } else if (record->doomed) {
    GODWIT_CO_TRY(after, co_await records_.observe(context, primary, record->key, id));
  }
  std::optional<group::Notice> notice = record->notice(after);
  GODWIT_CO_CHECK(records_.check_serving(primary, epoch));

  if (notice && !queue.refused.contains(name)) {
    if (record->epoch() < epoch) node_.world.mark("an event of an earlier epoch is delivered");
    notice->destination = queue.destination;
    notice->sequence = name.substr(stem_of(name).size());
    const ReceiverPace::Request post = [&](const Context& attempt) {
      return send_if_serving(attempt, primary, epoch, *notice);
    };
    const Result<void> sent = co_await queue.pace.send(unlimited, post);
    // The sweep reports only after the waiting notices have timed out too, one after the other.
    if (!sent && sent.error().code() == Code::timed_out) report(queue, sent);
    GODWIT_CO_CHECK(sent);
    context = unlimited.with_timeout(kOutboxRecordTimeout);
  }
  if (record->epoch() < epoch) {
    if (term != term_of(primary)) co_return Turn::postponed;
    const bool is_proven =
        after.epoch == record->epoch() || (notice && after.changed_in <= record->epoch());
    if (!is_proven && !node_.group.local_view().check_complete()) co_return Turn::kept;
  }
  GODWIT_CO_CHECK(co_await records_.write(context, primary, name, nullptr));
  co_return Turn::finished;
}

}  // namespace godwit::primary
