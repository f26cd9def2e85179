#pragma once

#include <memory>
#include <span>

#include "store/store.h"

namespace godwit::node {

/// Copies all objects of `vault`, including godwit's own, to the first of `new_stores`. The marker
/// comes last, so an incomplete copy cannot be served. Another call resumes such a copy.
/// Errors: precondition_failed if a new store holds other objects; store errors.
[[nodiscard]] Task<void> copy_vault(const Context& context, Store& vault,
                                    std::span<std::unique_ptr<Store>> new_stores);

}  // namespace godwit::node
