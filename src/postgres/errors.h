#pragma once

#include <string_view>

#include "base/result.h"

struct pg_result;

namespace godwit::postgres {

/// What PostgreSQL said, in its own words, with the SQLSTATE at the end.
[[nodiscard]] Error error_of(const pg_result* result);

/// By the SQLSTATE.
[[nodiscard]] Code code_of(std::string_view state);

/// "(25006)": a statement that writes was sent to a read.
[[nodiscard]] bool says(const Error& error, std::string_view state);

}  // namespace godwit::postgres
