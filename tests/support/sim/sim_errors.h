#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "base/result.h"

/// Errors of the simulated disk, worded like the errors of the real disk.
namespace godwit::sim_storage {

[[nodiscard]] inline std::unexpected<Error> failed(Code code, std::string_view what,
                                                   const std::string& path, std::string_view why) {
  return fail(code, fmt::format("{} {}: {}", what, path, why));
}
[[nodiscard]] inline std::unexpected<Error> io_error(std::string_view what,
                                                     const std::string& path) {
  return fail(Error(Code::unavailable, fmt::format("{} {}: Input/output error", what, path))
                  .with(Retry::never));
}
[[nodiscard]] inline std::unexpected<Error> no_such_file(const std::string& path) {
  return failed(Code::not_found, "find", path, "No such file or directory");
}
[[nodiscard]] inline std::unexpected<Error> disk_full(const std::string& path) {
  return failed(Code::no_space, "write", path, "No space left on device");
}

}  // namespace godwit::sim_storage
