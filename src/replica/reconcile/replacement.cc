#include "replica/reconcile/replacement.h"

#include "store/objects.h"

namespace godwit::replica {
namespace {

/// Makes `peer` compare `key` with its store, and returns the record that follows `outdated`, or
/// nullopt after a timeout. Polls, because Peer::changed takes no deadline.
Task<std::optional<catalog::Record>> rechecked_record(const Context& context, Peer& peer,
                                                      const std::string& key,
                                                      const catalog::Record& outdated) {
  constexpr Duration kRecheckTimeout = std::chrono::seconds(2);
  constexpr Duration kRecheckPollInterval = std::chrono::milliseconds(20);
  peer.recheck(key);
  const MonoTime end = context.world().mono_now() + kRecheckTimeout;
  while (context.world().mono_now() < end) {
    GODWIT_CO_TRY(catalog::FeedEntry row, co_await peer.read_key(context, key));
    if (row.record.versions != outdated.versions) co_return std::move(row.record);
    GODWIT_CO_CHECK(co_await context.sleep(kRecheckPollInterval));
  }
  co_return std::nullopt;
}

}  // namespace

Task<std::optional<catalog::Record>> find_stored_replacement(const Context& context,
                                                             const ReplicaCore& core,
                                                             const std::string& key,
                                                             catalog::Dot lost, Code failure) {
  // Only a group that merges its runs may do without an unreachable store, and never by a delete.
  const bool misses_store = failure == Code::unavailable && core.options.mode == Mode::async &&
                            core.options.replays_diverged_writes;
  if (failure != Code::not_found && !misses_store) co_return std::nullopt;
  for (Peer* const peer : std::vector(core.peers)) {
    GODWIT_CO_TRY(catalog::FeedEntry row, co_await peer->read_key(context, key));
    if (!row.record.context.covers(lost) || holds(row.record.versions, lost)) continue;
    const Context bounded = context.with_timeout(core.options.probe_timeout);
    const auto object = co_await head_if_exists(bounded, peer->store(), key);
    if (misses_store && (!object || !*object)) continue;
    if (!object) break;
    const auto current = core.winner(row.record.versions);
    const auto stamp = *object ? core.stamp(**object, key) : Stamp{.dot = kNoObject};
    std::optional<catalog::Record> record = row.record;
    if (current && stamp && stamp->dot != current->dot) {
      GODWIT_CO_TRY(record, co_await rechecked_record(context, *peer, key, row.record));
    }
    if (!misses_store || (record && !record->versions.empty())) co_return record;
  }
  co_return std::nullopt;
}

}  // namespace godwit::replica
