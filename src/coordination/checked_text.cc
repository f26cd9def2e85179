#include "coordination/checked_text.h"

#include <fmt/format.h>

#include "base/crc.h"
#include "base/integer.h"

namespace godwit {
namespace {

std::string checksum_of(std::string_view text) {
  return fmt::format("{:08x}", crc32c(as_bytes(text)));
}

}  // namespace

std::string with_checksum(const TextKind& kind, std::string_view body) {
  return fmt::format("{} {} {}\n{}", kind.name, kind.format, checksum_of(body), body);
}

Result<std::string_view> check_text(const TextKind& kind, std::string_view text) {
  const std::string magic = std::string(kind.name) + " ";
  if (!text.starts_with(magic)) {
    return fail(Code::corrupted, fmt::format("the text does not begin with '{}'", kind.name));
  }
  const std::size_t line = text.find('\n');
  if (line == std::string_view::npos) return fail(Code::corrupted, "the first line is truncated");
  const std::string_view head = text.substr(magic.size(), line - magic.size());
  const std::string_view body = text.substr(line + 1);
  const std::size_t space = head.find(' ');
  const auto format = parse_integer<unsigned>(head.substr(0, space));
  if (!format || space == std::string_view::npos) {
    return fail(Code::corrupted, "the first line has no format number");
  }
  // Check the format first, because another format may define the rest of the line differently.
  if (*format != kind.format) {
    return fail(Error(Code::unsupported,
                      fmt::format("the file has format {}, but this release reads format {}",
                                  *format, kind.format))
                    .with_hint("run the release of godwit that wrote the file"));
  }
  if (head.substr(space + 1) == checksum_of(body)) return body;
  return fail(Code::corrupted, "checksum mismatch");
}

}  // namespace godwit
