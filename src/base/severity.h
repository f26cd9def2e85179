#pragma once

#include <cstdint>
#include <string_view>

namespace godwit {

/// The severity of a doctor's finding, from best to worst.
enum class Severity : std::uint8_t {
  ok,
  advice,   ///< a possible improvement
  warning,  ///< likely to cause harm later
  problem   ///< causing harm now
};

[[nodiscard]] inline std::string_view to_string(Severity severity) {
  switch (severity) {
    case Severity::ok: return "ok";
    case Severity::advice: return "advice";
    case Severity::warning: return "warning";
    default: return "problem";
  }
}

}  // namespace godwit
