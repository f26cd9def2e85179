#include "replica/copy/hole_bodies.h"

#include <algorithm>
#include <array>
#include <utility>

#include "replica/copy/body_finder.h"
#include "replica/format/hole_record.h"
#include "replica/state/archive.h"
#include "store/objects.h"
#include "world/for_each.h"

namespace godwit::replica {
namespace {

/// Returns true for the primary, and for a target that does not follow cuts.
bool receives_each_write(const ReplicaCore& core, const Peer& peer) {
  return peer.name() == core.roles.primary ||
         std::ranges::count(core.roles.cut_followers, peer.name()) == 0;
}

/// Returns the keys under which `body`, a body of `key`, is a current or an older version.
std::array<std::string, 2> rows_of_body(const std::string& key, const std::string& body) {
  const std::string current(catalog::client_key_of(key));
  return {current, version_key(current, body)};
}

/// Returns true if the targets that receive each write promptly confirm `body` as `key`.
asio::awaitable<bool> do_targets_hold(const Context& context, const ReplicaCore& core,
                                      const std::string& key, const std::string& body) {
  const Context bounded = context.with_timeout(std::chrono::seconds(1));
  const std::vector<Peer*> peers = core.peers;
  for (Peer* const peer : peers) {
    if (!receives_each_write(core, *peer)) continue;
    const Result<catalog::FeedEntry> row = co_await peer->read_key(bounded, key);
    if (!row || !holds_body(core, key, {.record = row->record, .stored = row->stored}, body))
      co_return false;
  }
  co_return true;
}

/// Returns true if the logged write of `key` may replace `body`, whose copy has failed with
/// `error`.
bool may_replace_unkept(const ReplicaCore& core, const std::string& key, const std::string& body,
                        const Error& error) {
  if (!commits_with_holes(core)) return true;  // no acknowledged put rests on a hole
  const auto next = core.winner(core.catalog.pending().at(key).change.versions);
  if (next && body_id(key, *next) == body) return true;  // a rewrite preserves the body
  // A full store must accept deletes, which may write a marker or make an older version current.
  if (error.code() == Code::no_space) return !next || !has_body(key, *next) || is_moved(*next);
  // An object that is missing, damaged or refused must stay replaceable.
  return error.code() == Code::corrupted || is_refusal(error) ||
         (error.retry() == Retry::never && error.code() != Code::cancelled);
}

/// Returns true if `body`, which is kept as `name`, is or may become a hole in a store that counts.
Task<bool> may_fill_hole(const Context& context, ReplicaCore& core, const std::string& name,
                         const std::string& body) {
  GODWIT_CO_TRY(auto copy, co_await head_if_exists(context, core.store, name));
  if (!copy) co_return false;
  copy->key = name;
  const std::string key = original_key(*copy, kHoleKeys);
  const auto stamp = core.stamp(*copy, key);
  if (!stamp) {
    // The name has truncated a long key, so any hole may be that key's.
    const auto may_have_holes = [&core](const Peer* peer) {
      return receives_each_write(core, *peer) &&
             (peer->self().holes > 0 || !peer->last_error().empty());
    };
    co_return core.catalog.self().holes > 0 || std::ranges::any_of(core.peers, may_have_holes);
  }
  const auto rows = rows_of_body(key, body);
  const std::vector<Peer*> peers = core.peers;
  for (const std::string& row : rows) {
    const auto lacks_body = [&](const auto& entry) {
      const auto version = core.winner(entry.record.versions);
      return version && entry.stored.is_hole() && body_id(row, *version) == body;
    };
    for (Peer* const peer : peers) {
      if (!receives_each_write(core, *peer)) continue;
      if (!peer->last_error().empty()) co_return true;
      GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await peer->read_key(context, row));
      const bool is_on_its_way = row == key && !theirs.record.context.covers(stamp->dot);
      if (is_on_its_way || lacks_body(theirs)) co_return true;
    }
    GODWIT_CO_TRY(const catalog::Entry own, co_await core.catalog.find_latest(context, row));
    if (lacks_body(own)) co_return true;
  }
  co_return false;
}

}  // namespace

bool commits_with_holes(const ReplicaCore& core) {
  return core.options.mode != Mode::async && !core.options.undoes_refused_writes;
}

bool keeps_bodies_for_holes(const ReplicaCore& core) { return core.options.mode != Mode::async; }

std::string hole_body_key(const std::string& key, const std::string& body) {
  return copy_key(kHoleKeys, {}, key, "." + body);
}

bool may_fail_over_to_hole(const ReplicaCore& core, const std::string& key) {
  if (!keeps_bodies_for_holes(core) || core.is_target()) return false;
  if (!kind_of(key).is_user_data && !kind_of(key).is_in_history) return false;
  return std::ranges::any_of(core.peers, [&core](const Peer* peer) {
    const bool has_reported = peer->self().id != 0;  // since this process started
    const bool assumes_holes = !has_reported && commits_with_holes(core);
    return (peer->self().holes > 0 || assumes_holes) && receives_each_write(core, *peer);
  });
}

Task<void> keep_for_hole(const Context& context, ReplicaCore& core, Fetcher& fetcher,
                         const Held& held, const catalog::Entry& old) {
  const std::string& key = held.key();
  const catalog::Version version = *core.winner(old.record.versions);
  const std::string body = body_id(key, version);
  const auto rows = rows_of_body(key, body);
  const std::string& other = key == rows.front() ? rows.back() : rows.front();
  const Result<catalog::Entry> entry = co_await core.catalog.find_latest(context, other);
  if (entry && holds_body(core, other, *entry, body)) co_return Result<void>();
  // For a large body, a round trip is cheaper than a copy.
  if (old.stored.size > kMaxStreamedSize) {
    if (co_await do_targets_hold(context, core, key, body)) co_return Result<void>();
  }
  const Fetcher::CopyRequest request{key, version, hole_body_key(key, body), {}};
  auto copied = co_await fetcher.copy_own(context, request, old.stored.etag);
  // A working service also answers a random request with HTTP 500 now and then.
  if (!copied && is_refusal(copied.error()))
    copied = co_await fetcher.copy_own(context, request, old.stored.etag);
  core.report("keep a body for a hole", copied);
  if (copied || may_replace_unkept(core, key, body, copied.error())) co_return Result<void>();
  if (co_await do_targets_hold(context, core, key, body)) co_return Result<void>();
  const Code cause = copied.error().code();
  const Code code = cause == Code::no_space || cause == Code::throttled ? cause : Code::unavailable;
  co_return fail(Error(code, "cannot keep a copy of the replaced object, which a target may lack")
                     .at(location_of(core.store, "copy", key))
                     .with(Outcome::not_applied)
                     .with_hint("repeat the request, or pause the target that has holes"));
}

Task<bool> is_replaced_meanwhile(const Context& context, const ReplicaCore& core,
                                 const std::string& key, catalog::Dot write) {
  // The key's lock is no signal here, because a write can stay in doubt after releasing that lock.
  constexpr Duration kOutcomeInterval = std::chrono::milliseconds(50);
  GODWIT_CO_TRY(const catalog::KeyState first, co_await core.catalog.find(context, key));
  catalog::KeyState state = first;
  while (state.pending && state.pending == first.pending && state.position == first.position) {
    GODWIT_CO_CHECK(co_await context.sleep(kOutcomeInterval));
    GODWIT_CO_TRY(state, co_await core.catalog.find(context, key));
  }
  co_return !holds(state.record.versions, write);
}

Task<bool> sweep_kept_for_holes(const Context& context, ReplicaCore& core) {
  constexpr std::size_t kMaxChecks = 64;
  std::string prefix = hole_body_key("", "");
  prefix.pop_back();  // the body's ID precedes the slash
  const auto listing = core.store.list({.prefix = prefix});
  bool has_rest = false;
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return has_rest;
    const auto check = [&](std::size_t i) -> Task<void> {
      const std::string& name = page[i].key;
      const std::string body =
          name.substr(prefix.size(), name.find('/', prefix.size()) - prefix.size());
      GODWIT_CO_TRY(const bool is_needed, co_await may_fill_hole(context, core, name, body));
      if (!is_needed) co_return co_await remove_one(context, core.store, name);
      has_rest = true;
      co_return Result<void>();
    };
    GODWIT_CO_CHECK(co_await for_each_index(core.world, page.size(), kMaxChecks, check));
  }
}

}  // namespace godwit::replica
