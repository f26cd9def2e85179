#pragma once

#include <string>

#include "coordination/etcd.h"

namespace godwit::etcd {

/// Asks one member for its health. Errors: those of the transport; unavailable if the member has no
/// leader or an alarm, such as a full database.
[[nodiscard]] Task<void> check_member(const Context& context, http::Transport& transport,
                                      const Options& options, const std::string& endpoint);

}  // namespace godwit::etcd
