#include "coordination/checked_text.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "base/crc.h"

namespace godwit {
namespace {

std::string checksum_of(std::string_view text) {
  return fmt::format("{:08x}", crc32c(as_bytes(text)));
}

std::unexpected<Error> damaged(std::string reason) {
  return fail(Code::corrupted, std::move(reason));
}

/// Parses and removes the format number, and the following space, from the front of `head`.
Result<unsigned> take_format(std::string_view& head) {
  unsigned format = 0;
  const auto [end, error] = std::from_chars(head.data(), head.data() + head.size(), format);
  if (error != std::errc() || end == head.data() + head.size() || *end != ' ') {
    return damaged("the first line has no format number");
  }
  head.remove_prefix(static_cast<std::size_t>(end - head.data()) + 1);
  return format;
}

}  // namespace

std::string with_checksum(const TextKind& kind, std::string_view body) {
  return fmt::format("{} {} {}\n{}", kind.name, kind.format, checksum_of(body), body);
}

Result<std::string_view> check_text(const TextKind& kind, std::string_view text) {
  const std::string magic = std::string(kind.name) + " ";
  if (!text.starts_with(magic)) {
    return damaged(fmt::format("the text does not begin with '{}'", kind.name));
  }
  const std::size_t line = text.find('\n');
  if (line == std::string_view::npos) return damaged("the first line is truncated");
  std::string_view head = text.substr(magic.size(), line - magic.size());
  const std::string_view body = text.substr(line + 1);
  GODWIT_TRY(const unsigned format, take_format(head));
  // Check the format first, because a newer format may define the rest of the line differently.
  if (format > kind.format) {
    return fail(
        Error(Code::unsupported,
              fmt::format(
                  "written by a newer release, in format {}; this release reads up to format {}",
                  format, kind.format))
            .with_hint("upgrade godwit to the release that wrote the data, or a newer release"));
  }
  if (format == 0 || head != checksum_of(body)) return damaged("checksum mismatch");
  return body;
}

}  // namespace godwit
