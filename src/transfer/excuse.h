#pragma once

#include <string>

#include "store/store.h"

namespace godwit::transfer {

/// Why it is no failure of a run that `key` could not be read: the source has deleted it meanwhile,
/// or has it in an archive, from which nobody can read now. Empty: it is one.
/// Asks the source, and does not guess, for `error` may also speak of the target.
[[nodiscard]] asio::awaitable<std::string> excuse_for(const Context& context, Store& source,
                                                      const std::string& key, const Error& error);

}  // namespace godwit::transfer
