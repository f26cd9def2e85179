#include "replica/write/withdrawals.h"

#include <map>
#include <utility>

#include "base/described.h"

namespace godwit::replica {

Task<void> Withdrawals::load() {
  auto step = [](catalog::CatalogTables& /*tables*/, catalog::RowBatch& rows) {
    return rows.get(catalog::kRenouncedKey);
  };
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.write(step, kv::Durability::later));
  std::map<catalog::ReplicaId, std::uint64_t> puts;
  if (row && !unpack(*row, puts))
    co_return fail(Code::corrupted, "the catalog contains a corrupt row");
  for (const auto& [writer, counter] : puts) renounced_.raise({writer, counter});
  co_return Result<void>();
}

Task<catalog::FeedEntry> Withdrawals::read_key(const Context& context, const std::string& key) {
  // A write in doubt may be an undo, even one of an earlier process.
  const auto is_withdrawn = [&] { return withdrawn_.contains(key) || intents_.is_in_doubt(key); };
  const bool was_withdrawn = is_withdrawn();
  const bool was_undecided = undecided_.contains(key);
  GODWIT_CO_TRY(catalog::FeedEntry row, co_await core_.catalog.read_key(context, key));
  row.cut_followers = core_.roles.cut_followers;
  row.is_withdrawn = was_withdrawn || is_withdrawn();
  row.is_undecided = was_undecided || undecided_.contains(key) || core_.is_target();
  co_return row;
}

Task<catalog::FeedEntry> Withdrawals::renounce(const Context& context,
                                               const catalog::FeedEntry& put) {
  if (!put.own) co_return fail(Code::invalid_argument, "the write to renounce has no ID");
  renounced_.raise(put.own->id);
  std::map<catalog::ReplicaId, std::uint64_t> puts;
  for (const catalog::Dot& dot : renounced_.dots()) puts[dot.replica] = dot.counter;
  auto step = [row = pack(puts)](catalog::CatalogTables& /*tables*/, catalog::RowBatch& changes) {
    changes.put(catalog::kRenouncedKey, row);
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(context, std::move(step), kv::Durability::now));

  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, put.key));
  Result<void> resolved = co_await intents_.resolve(context, held);
  if (!resolved && is_refusal(resolved.error()))
    resolved = co_await intents_.give_up(context, held);
  GODWIT_CO_CHECK(resolved);
  GODWIT_CO_TRY(catalog::FeedEntry row, co_await core_.catalog.read_key(context, put.key));
  // The result of a finished copy may have failed to commit.
  if (intents_.is_in_doubt(put.key)) co_return core_.in_doubt_error(put.key);
  co_return row;
}

/// Only the writer's own offer matters: a put that another store holds is never undone.
bool Withdrawals::has_renounced(const catalog::FeedEntry& offer) const {
  return offer.own && renounced_.covers(offer.own->id) && kind_of(offer.key).is_user_data &&
         holds(offer.record.versions, offer.own->id);
}

Task<void> Withdrawals::check_offer(const Context& context, const Held& held, Peer& peer,
                                    const catalog::FeedEntry& offer) const {
  GODWIT_ASSERT(held.key() == offer.key);
  if (!has_renounced(offer)) co_return Result<void>();
  if (peer.name() == core_.options.name) co_return Result<void>();  // a sealed cut is decided
  GODWIT_CO_TRY(const catalog::FeedEntry row, co_await peer.read_key(context, offer.key));
  if (!row.is_withdrawn && holds(row.record.versions, offer.own->id)) co_return Result<void>();
  co_return fail(Code::not_found, peer.name() + " has withdrawn or replaced the write");
}

}  // namespace godwit::replica
