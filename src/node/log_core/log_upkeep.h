#pragma once

#include "log/group/primary_group.h"
#include "node/interface/open_group.h"

namespace godwit::node {

/// Returns the scans, comparisons and jobs of `group`, which must outlive the result.
[[nodiscard]] std::unique_ptr<Upkeep> upkeep_of(log::PrimaryGroup& group);

}  // namespace godwit::node
