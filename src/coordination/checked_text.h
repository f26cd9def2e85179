#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace godwit {

/// The type of a small state file. Such a file starts with the line "KIND FORMAT CRC32C", where the
/// CRC covers the rest of the file.
struct TextKind {
  std::string_view name;  ///< for example "godwit-group"
  unsigned format = 1;    ///< the format that this release reads and writes
};

/// Returns `body` preceded by the header line.
[[nodiscard]] std::string with_checksum(const TextKind& kind, std::string_view body);
/// Validates the header line and returns the text after it. Errors: unsupported if the file has
/// another format; corrupted if the file is truncated, modified or of another kind.
[[nodiscard]] Result<std::string_view> check_text(const TextKind& kind, std::string_view text);

}  // namespace godwit
