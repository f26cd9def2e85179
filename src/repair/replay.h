#pragma once

#include "repair/restore.h"

/// Writes set-aside writes (replica::SetAside) again, as a client would. The primary checks the
/// condition in replica/format/origin.h under the key's lock.
/// Thread safety: engine executor only.
namespace godwit::repair {

enum class ReplayMode : std::uint8_t {
  automatic,  ///< only if the key's row proves that no client has changed the key
  requested,  ///< unless a client is known to have changed the key
  forced      ///< always; the object that a put replaces is archived
};

/// Replays the archive entry `name` of `keeper`, and deletes the entry. May be repeated after any
/// error. Without `find`, a key's bucket is its top-level folder.
/// Errors: not_found; precondition_failed if the key or its bucket has changed; invalid_argument if
/// the entry is neither a put nor a delete; the errors of a write.
[[nodiscard]] Task<void> replay(const Context& context, group::GroupInterface& group,
                                group::Member& keeper, const std::string& name, ReplayMode mode,
                                objects::FindBucket find = {});

/// Implements DivergedWrites::replay for this node's stores until `context` ends. Replays puts one
/// at a time, from the oldest, and leaves all other entries for review. `group` is built on
/// `stores`.
[[nodiscard]] asio::awaitable<void> run_replays(Context context, group::GroupInterface& group,
                                                group::Group& stores);

}  // namespace godwit::repair
