#pragma once

#include <string>

#include "base/result.h"

struct pg_result;

namespace godwit::postgres {

/// Converts a failed result to an Error with PostgreSQL's message. The service code is the
/// SQLSTATE.
[[nodiscard]] Error error_of(const pg_result* result);

/// Removes the trailing newlines from a message.
[[nodiscard]] std::string trim_newlines(std::string text);

}  // namespace godwit::postgres
