#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gateway/s3_error.h"
#include "store/store.h"

/// The documents of S3's API. Pure.
namespace godwit::gateway {

inline constexpr std::string_view kXmlDeclaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// Writes a document, but for its declaration. Names of elements must outlive it.
class XmlWriter {
 public:
  explicit XmlWriter(std::string_view root);

  XmlWriter& open(std::string_view name);
  /// The element that was opened last.
  XmlWriter& close();
  XmlWriter& text(std::string_view text);
  /// An element with that text in it.
  XmlWriter& add(std::string_view name, std::string_view text);
  XmlWriter& add(std::string_view name, Bytes number) { return add(name, std::to_string(number)); }
  XmlWriter& flag(std::string_view name, bool holds) { return add(name, holds ? "true" : "false"); }
  /// Closes all that is open.
  [[nodiscard]] std::string finish();

 private:
  std::string text_;
  std::vector<std::string_view> open_;
};

[[nodiscard]] std::string error_document(const S3Error& error, std::string_view request_id);
/// As headers and documents have it.
[[nodiscard]] inline std::string quoted(const std::string& etag) { return '"' + etag + '"'; }

/// Of DeleteObjects.
struct Deletions {
  std::vector<std::string> keys;  ///< 1 to 1,000
  bool is_quiet = false;
};
/// Refused: MalformedXML; NotImplemented for versions and conditions.
[[nodiscard]] OrRefused<Deletions> parse_deletions(std::string_view xml);

inline constexpr std::uint32_t kMostParts = 10'000;
/// Of CompleteMultipartUpload: numbers and ETags. Refused: MalformedXML; InvalidPartOrder.
[[nodiscard]] OrRefused<std::vector<PartInfo>> parse_completion(std::string_view xml);

}  // namespace godwit::gateway
