#include "postgres/token.h"

#include <fmt/format.h>

#include "base/integer.h"
#include "base/result.h"
#include "base/text.h"
#include "godwit/postgres.h"

namespace godwit::postgres {
namespace {

constexpr std::uint64_t kPage = 8192;
constexpr std::uint64_t kHeader = 24;         // WAL page header
constexpr std::uint64_t kSegmentHeader = 40;  // header of a segment's first page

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
  std::string_view rest = text;
  const auto cluster = parse_integer<std::uint64_t>(take_until(rest, '-')).value_or(0);
  const auto timeline = parse_integer<std::uint32_t>(take_until(rest, '-')).value_or(0);
  const auto position = parse_integer<std::uint64_t>(rest, 16);
  if (cluster != 0 && timeline != 0 && position) {
    return Token{.cluster = cluster, .timeline = timeline, .position = *position};
  }
  constexpr std::size_t kMaxQuotedLength = 60;
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid write token",
                                                        text.substr(0, kMaxQuotedLength)))
                  .with_hint("write() returns tokens such as 7722298771963005989-1-40262a8"));
}

}  // namespace godwit::postgres
