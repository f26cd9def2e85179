#pragma once

#include "store/object.h"

namespace godwit {

/// Returns the permissions for a file that replaces another. Keeps the permissions of `replaced`,
/// which an administrator may have set, but gives group and others no more access than `source`
/// does. The execute bits follow `source`.
[[nodiscard]] Permissions replacing(const Permissions& replaced, const Permissions& source);

}  // namespace godwit
