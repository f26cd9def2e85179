#pragma once

#include "godwit/review.h"
#include "group/group.h"
#include "repair/replay.h"

/// The review list: conflicts, set-aside writes, failed copies and mass deletes awaiting an
/// operator's decision. See ReplicatedStore::review and `resolve` for the effects and errors.
/// Thread safety: engine executor only.
namespace godwit::repair {

[[nodiscard]] Task<ReviewPage> review(const Context& context, const group::Group& stores,
                                      const ReviewQuery& query);
/// `group` routes the write that restores a conflict's losing version, and is built on `stores`.
[[nodiscard]] Task<void> resolve(const Context& context, group::RoutedGroup& group,
                                 group::Group& stores, const std::string& id, ReviewAction action,
                                 objects::FindBucket find = {});

}  // namespace godwit::repair
