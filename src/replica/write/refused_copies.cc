#include "replica/write/refused_copies.h"

#include <algorithm>

#include "replica/format/hole_record.h"
#include "replica/state/archive.h"
#include "store/objects.h"

namespace godwit::replica {

Task<void> check_decided(const Context& context, const ReplicaCore& core, const std::string& key,
                         const catalog::Version& version, const Error& refusal) {
  if (!core.options.undoes_refused_writes || !core.is_target() || !kind_of(key).is_user_data)
    co_return Result<void>();
  if (core.catalog.self().cut.is_sealed) co_return Result<void>();  // the cut is decided
  const auto primary = std::ranges::find(core.peers, core.roles.primary, &Peer::name);
  if (primary != core.peers.end()) {
    GODWIT_CO_TRY(const catalog::FeedEntry row, co_await (*primary)->read_key(context, key));
    if (!row.is_undecided && holds(row.record.versions, version.dot)) co_return Result<void>();
  }
  co_return fail(Error(Code::unavailable, "the store rejects this one object: " + refusal.message())
                     .with(Reason::key_rejected)
                     .with(Retry::never));
}

Task<bool> is_last_copy(const Context& context, const ReplicaCore& core, Peer& peer,
                        const std::string& key, const catalog::Version& version) {
  if (!kind_of(key).is_user_data) co_return false;
  const std::string older = version_key(key, version_id(version));
  GODWIT_CO_TRY(const catalog::Entry own, co_await core.catalog.find_latest(context, older));
  if (!own.stored.is_hole() || own.record.versions.empty()) co_return false;
  const std::string name = stash_key(older);
  GODWIT_CO_TRY(const auto stash, co_await head_if_exists(context, core.store, name));
  if (stash) co_return false;
  GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await peer.read_key(context, older));
  co_return theirs.stored.is_hole();
}

}  // namespace godwit::replica
