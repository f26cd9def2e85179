#pragma once

#include <memory>
#include <string>

#include "coordination/coordinator.h"
#include "http/transport.h"
#include "node/config/plan.h"

namespace godwit::node {

/// Opens the witness of `group` without I/O. The store has no wrappers: the callers of a
/// coordinator set short deadlines and retry. `transport` must outlive the result.
[[nodiscard]] Result<std::unique_ptr<Coordinator>> open_witness(World& world,
                                                                http::Transport& transport,
                                                                const Member& witness,
                                                                const std::string& group);

/// Tests the conditional writes of the group's witness and reads the group's state, on a new
/// connection. REQUIRES: the group has a witness.
[[nodiscard]] Task<void> probe_witness(const Context& context, const GroupConfig& config);

}  // namespace godwit::node
