#include "store/file/file_parts.h"

#include <fmt/format.h>

#include "base/integer.h"
#include "base/text.h"

namespace godwit::file {
namespace {

constexpr std::string_view kLineEnd = " .";

/// Parses one line into `list`. `at` is the line's offset.
void take_line(std::string_view line, Bytes at, PartList& list) {
  if (!line.ends_with(kLineEnd)) return;
  const auto words = split(line.substr(0, line.size() - kLineEnd.size()), ' ');
  PartFile part{.line = at};
  if (words.empty() || !parse_integer_into(words[0], part.number)) return;
  list.begun.insert(part.number);
  if (words.size() == 1) list.arrived.erase(part.number);
  if (words.size() < 3 || !parse_integer_into(words[1], part.offset) ||
      !parse_integer_into(words[2], part.size)) {
    return;
  }
  if (words.size() > 3) part.md5 = words[3];
  if (words.size() > 4 && !parse_integer_into(words[4], part.own_file)) return;
  if (part.number == 0) {
    list.stride = part.size;
  } else {
    list.arrived[part.number] = part;
  }
}

}  // namespace

PartInfo PartFile::info() const {
  if (!md5.empty()) return {number, size, md5};
  return {number, size, fmt::format("p-{}-{}-{}", number, size, line)};
}

PartList PartList::parse(std::string_view text) {
  PartList list;
  std::size_t at = 0;
  for (std::size_t end = text.find('\n'); end != std::string::npos; end = text.find('\n', at)) {
    take_line(text.substr(at, end - at), at, list);
    at = end + 1;
  }
  return list;
}

std::string PartList::line_of(const PartFile& part) {
  std::string line = fmt::format("{} {} {}", part.number, part.offset, part.size);
  if (!part.md5.empty() || part.own_file != 0) line += " " + part.md5;
  if (part.own_file != 0) line += fmt::format(" {}", part.own_file);
  return line.append(kLineEnd);
}

std::string PartList::line_of_begun(std::uint32_t number) {
  return fmt::format("{}{}", number, kLineEnd);
}

std::string PartList::line_of_stride(Bytes size) { return line_of({.size = size}); }

}  // namespace godwit::file
