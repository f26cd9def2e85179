#pragma once

#include <memory>

#include "store/escaping/placement.h"
#include "store/spec.h"

namespace godwit::escaping {

/// The URL option that makes a store call `with_escaping`. Its values are "no" and "yes".
inline constexpr const char* kEscapeKeys = "escape_keys";
[[nodiscard]] OptionInfo escape_keys_option();
/// Returns true if `spec` asks for escaping. Removes the option, which groups add themselves, so
/// that messages show the user's URL. Errors: invalid_argument.
[[nodiscard]] Result<bool> take_escape_keys(StoreSpec& spec);

/// Wraps `backend` so that it holds every valid key. A key that does not fit according to `rule` or
/// `limits` is stored under its escaped name. Calls for all other keys are forwarded unchanged.
/// Each write remains a single write of the backend, with the same atomicity and preconditions.
/// `Multipart::list` returns an upload with a truncated name under that name.
/// REQUIRES: `backend` supports user metadata.
[[nodiscard]] std::unique_ptr<Store> with_escaping(std::unique_ptr<Store> backend, KeyRule rule,
                                                   BackendTests tests = {}, NameLimits limits = {});

}  // namespace godwit::escaping
