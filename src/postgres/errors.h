#pragma once

#include <string_view>

#include "base/result.h"

struct pg_result;

namespace godwit::postgres {

/// Converts a failed result to an Error with PostgreSQL's message, ending in the SQLSTATE.
[[nodiscard]] Error error_of(const pg_result* result);

/// Maps a SQLSTATE to an error code.
[[nodiscard]] Code code_of(std::string_view state);

/// Returns true if an error from `error_of` has the SQLSTATE `state`, such as "25006".
[[nodiscard]] bool says(const Error& error, std::string_view state);

}  // namespace godwit::postgres
