#include "objects/protocol/policy_pattern.h"

#include <algorithm>

#include "base/text.h"

namespace godwit::objects {
namespace {

bool starts_character(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) != 0x80; }

/// Removes the start of `text` if `piece`, which has no '*', matches there.
bool take_piece(std::string_view piece, std::string_view& text) {
  std::size_t end = 0;
  for (const char wanted : piece) {
    if (end == text.size() || (wanted != '?' && wanted != text[end])) return false;
    ++end;
    while (wanted == '?' && end < text.size() && !starts_character(text[end])) ++end;
  }
  text.remove_prefix(end);
  return true;
}

bool ends_with_piece(std::string_view piece, std::string_view text) {
  std::size_t start = text.size();
  for (auto left = std::ranges::count_if(piece, starts_character); left > 0 && start > 0;) {
    if (starts_character(text[--start])) --left;
  }
  text.remove_prefix(start);
  return take_piece(piece, text) && text.empty();
}

}  // namespace

bool matches_policy_pattern(std::string_view pattern, std::string_view text) {
  if (!pattern.contains('*')) return take_piece(pattern, text) && text.empty();
  if (!take_piece(take_until(pattern, '*'), text)) return false;
  // The earliest match of a piece leaves the most text for the others, so nothing is tried again.
  while (pattern.contains('*')) {
    for (const std::string_view piece = take_until(pattern, '*'); !take_piece(piece, text);) {
      if (!take_piece("?", text)) return false;
    }
  }
  return ends_with_piece(pattern, text);
}

}  // namespace godwit::objects
