#include "replica/copy/body_finder.h"

#include <fmt/format.h>

#include <utility>

#include "replica/copy/hole_bodies.h"
#include "store/etag.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

/// Returns the object of the row `key` at `replica` if that object has the data `body`.
/// Errors: also not_found.
Task<FoundBody> body_in_row(const Context& context, const ReplicaCore& core, Peer& replica,
                            const std::string& key, const std::string& body) {
  GODWIT_CO_TRY(const catalog::FeedEntry row, co_await replica.read_key(context, key));
  const auto version = core.winner(row.record.versions);
  if (!version || body_id(key, *version) != body) co_return no_such_object();
  const bool may_have_stash = row.stored.is_hole() && kind_of(key).is_in_history;
  if (row.stored.gap != catalog::Gap::none && !may_have_stash) co_return no_such_object();
  const std::string name = may_have_stash ? stash_key(key) : key;
  GODWIT_CO_TRY(ObjectInfo object, co_await replica.store().head(context, name));
  object.key = name;
  const auto stamp = core.stamp(object, name);
  bool is_version = stamp && (may_have_stash || stamp->dot == version->dot);
  // Trust the ETag over the write ID in the metadata: a file edited in place keeps its old ID.
  if (!may_have_stash && !row.stored.etag.empty() && !is_doubtful(object.etag))
    is_version = object.etag == row.stored.etag;
  if (!is_version) co_return no_such_object();
  co_return FoundBody{&replica, std::move(object), row.stored.part_sizes};
}

/// Returns the copy of `body` that `keep_for_hole` made at `replica` before a write of `key`.
/// Errors: also not_found.
Task<FoundBody> body_kept_for_hole(const Context& context, const ReplicaCore& core, Peer& replica,
                                   const std::string& key, const std::string& body) {
  const std::string name = hole_body_key(key, body);
  GODWIT_CO_TRY(ObjectInfo object, co_await replica.store().head(context, name));
  object.key = name;
  if (!core.stamp(object, key)) co_return no_such_object();
  co_return FoundBody{&replica, std::move(object)};
}

}  // namespace

bool holds_body(const ReplicaCore& core, const std::string& key, const catalog::Entry& entry,
                const std::string& body) {
  const auto version = core.winner(entry.record.versions);
  return version && entry.stored.gap == catalog::Gap::none && body_id(key, *version) == body;
}

BodyFinder::BodyFinder(const ReplicaCore& core, Peer* self, const std::string& key,
                       const catalog::Version& version)
    : core_(core), self_(self), body_(body_id(key, version)), replicas_(core.peers) {
  // The current object comes first, because a version moves from there into the history.
  rows_.emplace_back(catalog::client_key_of(key));
  if (kind_of(rows_.front()).is_user_data) rows_.push_back(version_key(rows_.front(), body_));
  if (self != nullptr) replicas_.insert(replicas_.begin(), self);
}

Task<FoundBody> BodyFinder::next(const Context& context) {
  // A second pass looks for the bodies that primaries have replaced.
  const std::size_t passes = keeps_bodies_for_holes(core_) ? 2 : 1;
  while (searched_ < passes * replicas_.size()) {
    const auto look = searched_ < replicas_.size() ? body_in_row : body_kept_for_hole;
    Peer& replica = *replicas_[searched_++ % replicas_.size()];
    if (!replica.last_error().empty()) continue;
    const Context bounded = context.with_timeout(core_.options.probe_timeout);
    for (const std::string& row : rows_) {
      Result<FoundBody> found = co_await look(bounded, core_, replica, row, body_);
      if (found) co_return found;
      if (is_not_found(found) || is_refusal(found.error())) continue;
      // The caller could otherwise record a hole, and then replace the only copy.
      if (&replica == self_) co_return found;
      core_.report("look for the data of a hole", found);
      break;
    }
  }
  GODWIT_CO_CHECK(context.check());
  co_return fail(missing_body(rows_.front()));
}

Error missing_body(const std::string& key) {
  return Error(Code::unavailable,
               fmt::format("no reachable store can supply '{}'", catalog::client_key_of(key)))
      .with(Reason::hole)
      .with_hint("bring back a store that has the data, or else write or delete the key");
}

}  // namespace godwit::replica
