#pragma once

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "http/transport.h"
#include "store/object.h"

// Helpers for downloading an object over HTTP.
namespace godwit::s3 {

/// Larger than any object. Longer ranges are sent open-ended, so that no service overflows when it
/// parses the last offset.
inline constexpr Bytes kLargestObject = 1024 * kTiB;

[[nodiscard]] inline std::string range_header(const ByteRange& range) {
  std::string from = fmt::format("bytes={}-", range.offset);
  if (range.offset >= kLargestObject || range.size >= kLargestObject) return from;
  return from + std::to_string(range.offset + range.size - 1);
}

/// Checks that the response's status and Content-Range match the requested range.
[[nodiscard]] inline Result<void> check_range(const http::Response& response,
                                              const std::optional<ByteRange>& range) {
  if (!range && response.status == 200) return {};
  if (!range) return fail(Code::corrupted, "the service sent a range that was not requested");
  if (response.status != 206) return fail(Code::unsupported, "the service ignores ranges");
  const std::string begins = fmt::format("bytes {}-", range->offset);
  const auto content_range = response.headers.find("Content-Range");
  if (content_range && content_range->starts_with(begins)) return {};
  return fail(Code::corrupted,
              "the service sent the wrong range: " + std::string(content_range.value_or("none")));
}

/// Adds the store and key to errors that occur while a response body is read.
class LocatedErrorBody final : public Body {
 public:
  LocatedErrorBody(std::unique_ptr<Body> inner, Where where)
      : inner_(std::move(inner)), where_(std::move(where)) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    Result<std::size_t> count = co_await inner_->read(into);
    if (!count) co_return fail(std::move(count).error().at(where_));
    co_return count;
  }

 private:
  std::unique_ptr<Body> inner_;
  Where where_;
};

}  // namespace godwit::s3
