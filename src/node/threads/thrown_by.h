#pragma once

#include <exception>
#include <optional>
#include <string>
#include <utility>

namespace godwit::node {

/// Runs `call`, and returns the message of any exception that it throws.
template <class F>
std::optional<std::string> thrown_by(F&& call) {
  try {
    std::forward<F>(call)();
    return std::nullopt;
  } catch (const std::exception& thrown) {
    return thrown.what();
  } catch (...) {
    return "a value that is not a std::exception";
  }
}

}  // namespace godwit::node
