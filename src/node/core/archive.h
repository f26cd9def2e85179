#pragma once

#include "node/interface/open_group.h"
#include "primary/serving/primary_group.h"

namespace godwit::node {

/// Returns the Archive of `group`, which must outlive the result.
[[nodiscard]] std::unique_ptr<Archive> archive_of(log::PrimaryGroup& group);

}  // namespace godwit::node
