#pragma once

#include "log/group/primary_group.h"
#include "node/interface/open_group.h"

namespace godwit::node {

/// Returns the Archive of `group`, which must outlive the result.
[[nodiscard]] std::unique_ptr<Archive> archive_of(log::PrimaryGroup& group);

}  // namespace godwit::node
