#pragma once

#include <optional>
#include <string>

#include "daemon/common/json.h"
#include "json/event_shape.h"

namespace godwit::daemon {

/// A problem that needs an operator's attention.
struct Attention {
  std::string kind;    ///< machine-readable; each `attention_of` lists its kinds
  std::string target;  ///< a store or a server; empty for the whole group or cluster
  std::string message;
  std::string todo{};  ///< suggested remedy, as a command if possible
};

[[nodiscard]] Shape shape_of(const Attention& attention);

/// Returns the JSON fields of a group or cluster that is still opening, or failed with `failure`.
[[nodiscard]] Shape shape_of_unopened(const std::string& name, const std::optional<Error>& failure);

[[nodiscard]] Shape shape_of_error(const Error& error);

}  // namespace godwit::daemon
