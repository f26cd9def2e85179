#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace godwit::cli {

/// Process exit codes, documented in `godwit help exit-codes` and docs/reference/cli.md.
enum ExitCode : int {
  kDone = 0,         ///< success, or no differences
  kDifferences = 1,  ///< verify found differences, or a daemon needs attention
  kUsage = 2,        ///< bad option, URL or config; nothing was done
  kPartial = 3,      ///< some objects failed, a listing was cut short, or deletes were refused
  kFatal = 4,        ///< nothing could be done, or standard output could not be written
  kTaken = 5,        ///< another daemon holds the port, the data_dir or the group
  kUnproven = 6,     ///< verify found no differences, but some objects could not be compared
  kInterrupted = 130
};

/// Maps an error that ended a command to an exit code.
[[nodiscard]] inline int exit_code_of_error(const Error& error) {
  if (error.code() == Code::invalid_argument) return kUsage;
  return error.code() == Code::cancelled ? kInterrupted : kFatal;
}

/// Returns an invalid_argument error, which ends a command with `kUsage`.
[[nodiscard]] inline std::unexpected<Error> usage_error(std::string message, std::string hint) {
  return fail(Error(Code::invalid_argument, std::move(message)).with_hint(std::move(hint)));
}

}  // namespace godwit::cli
