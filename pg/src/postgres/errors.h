#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

struct pg_result;

namespace godwit::postgres {

/// Converts a failed result to an Error with PostgreSQL's message, ending in the SQLSTATE.
[[nodiscard]] Error error_of(const pg_result* result);

/// Removes the trailing newlines from a message.
[[nodiscard]] std::string trim_newlines(std::string text);

/// Returns true if an error from `error_of` has the SQLSTATE `state`, such as "25006".
[[nodiscard]] bool has_sqlstate(const Error& error, std::string_view state);

}  // namespace godwit::postgres
