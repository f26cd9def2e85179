#pragma once

#include "primary/serving/primary_group.h"

namespace godwit::node {

/// Implements RepairOptions::copy_back: puts the objects that another program has written to
/// `target` below `options.prefix`, unless the group has a later version. Returns their number.
/// Errors: invalid_argument for unfit options or groups; those of the stores and of a put.
[[nodiscard]] Task<std::uint64_t> copy_back(const Context& context, log::PrimaryGroup& group,
                                            log::Member& target, const RepairOptions& options);

}  // namespace godwit::node
