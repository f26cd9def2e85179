#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gateway/names.h"
#include "store/store.h"

/// Reads and writes the XML documents of the S3 API. Does no I/O.
namespace godwit::gateway {

inline constexpr std::string_view kXmlDeclaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// Builds an XML document without the declaration. Element names must outlive the writer.
class XmlWriter {
 public:
  explicit XmlWriter(std::string_view root);

  XmlWriter& open(std::string_view name);
  /// Closes the innermost open element.
  XmlWriter& close();
  /// Appends `text`, escaped.
  XmlWriter& text(std::string_view text);
  /// Adds an element that contains `text`.
  XmlWriter& add(std::string_view name, std::string_view text);
  XmlWriter& add(std::string_view name, Bytes number) { return add(name, std::to_string(number)); }
  XmlWriter& flag(std::string_view name, bool value) { return add(name, value ? "true" : "false"); }
  /// Closes all open elements and returns the document.
  [[nodiscard]] std::string finish();

 private:
  std::string text_;
  std::vector<std::string_view> open_;
};

[[nodiscard]] std::string error_document(const S3Error& error, std::string_view request_id);
/// Quotes an ETag for use in headers and XML.
[[nodiscard]] inline std::string quoted(const std::string& etag) { return '"' + etag + '"'; }

/// The body of a DeleteObjects request.
struct DeleteRequest {
  std::vector<std::string> keys;  ///< 1 to 1,000
  bool is_quiet = false;
};
/// Parses a DeleteObjects body. Errors: MalformedXML; NotImplemented for versions and conditions.
[[nodiscard]] S3Result<DeleteRequest> parse_deletions(std::string_view xml);

inline constexpr std::uint32_t kMaxPartNumber = 10'000;
/// Parses a CompleteMultipartUpload body into part numbers and ETags.
/// Errors: MalformedXML, InvalidPartOrder.
[[nodiscard]] S3Result<std::vector<PartInfo>> parse_completion(std::string_view xml);

}  // namespace godwit::gateway
