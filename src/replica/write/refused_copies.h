#pragma once

#include <utility>

#include "replica/reconcile/intent_log.h"

/// The checks that precede a hole for a replicated write. Thread safety: engine executor only.
namespace godwit::replica {

/// Awaits `retry`, an attempt of Holes::insist, and confirms the store's HTTP 500 as a refusal
/// (Reason::key_rejected) if the key is a hole already. Further attempts would protect no readable
/// object, and would hold the key's lock while an undo and the key's reads wait.
/// REQUIRES: the store has refused the key, and has served another key since.
template <class T>
[[nodiscard]] Task<T> confirm_if_hole(const Context& context, const ReplicaCore& core,
                                      const Held& held, Task<T> retry) {
  Result<T> result = co_await std::move(retry);
  if (result || result.error().reason() != Reason::server_error || !core.is_own(result.error()))
    co_return result;
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core.catalog.find_latest(context, held.key()));
  if (!entry.stored.is_hole()) co_return result;
  co_return fail(std::move(result).error().with(Reason::key_rejected));
}

/// Checks that the primary will not undo the put that has created `version`. Until then, a target
/// that refuses the put keeps its previous row, and its feed position does not commit the put.
[[nodiscard]] Task<void> check_decided(const Context& context, const ReplicaCore& core,
                                       const std::string& key, const catalog::Version& version,
                                       const Error& refusal);

/// Returns true if the current object of `key` may be the only copy of `version`, because the
/// version is a hole in the history both here and at `peer`, and has no stash.
[[nodiscard]] Task<bool> is_last_copy(const Context& context, const ReplicaCore& core, Peer& peer,
                                      const std::string& key, const catalog::Version& version);

}  // namespace godwit::replica
