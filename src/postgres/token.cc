#include "postgres/token.h"

#include <fmt/format.h>

#include <charconv>

#include "base/result.h"
#include "godwit/postgres.h"

namespace godwit::postgres {
namespace {

constexpr std::uint64_t kPage = 8192;
constexpr std::uint64_t kHeader = 24;         // WAL page header
constexpr std::uint64_t kSegmentHeader = 40;  // header of a segment's first page

/// Consumes a number and the delimiter `end` from `text`; '\0' means the end of the text.
template <class T>
bool read_number(std::string_view& text, T& value, int base, char end) {
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error != std::errc()) return false;
  text.remove_prefix(static_cast<std::size_t>(rest - text.data()));
  if (end == '\0') return text.empty();
  if (!text.starts_with(end)) return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace

std::uint64_t before_page_header(std::uint64_t position, std::uint64_t segment_size) {
  if (segment_size > 0 && position % segment_size == kSegmentHeader) {
    return position - kSegmentHeader;
  }
  const bool is_first_page = segment_size > 0 && position % segment_size < kPage;
  return position % kPage == kHeader && !is_first_page ? position - kHeader : position;
}

std::string Token::to_string() const {
  return fmt::format("{}-{}-{:x}", cluster, timeline, position);
}

Result<Token> Token::parse(std::string_view text) {
  Token token;
  std::string_view rest = text;
  constexpr int kHex = 16;
  if (read_number(rest, token.cluster, 10, '-') && read_number(rest, token.timeline, 10, '-') &&
      read_number(rest, token.position, kHex, '\0') && token.cluster != 0 && token.timeline != 0) {
    return token;
  }
  constexpr std::size_t kMaxQuotedLength = 60;
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid write token",
                                                        text.substr(0, kMaxQuotedLength)))
                  .with_hint("write() returns tokens such as 7722298771963005989-1-40262a8"));
}

}  // namespace godwit::postgres
