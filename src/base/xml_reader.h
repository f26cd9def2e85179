#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace godwit {

/// A pull parser for the XML subset that S3 services send: elements, text, references and comments.
/// Attributes are skipped.
///
/// The parser is strict, so that truncated or corrupt input never looks complete: tags must match,
/// and there must be one root. DOCTYPE and CDATA, which no service sends, are rejected.
/// Parses about 4 bytes per nanosecond and does not allocate. `xml` must outlive the reader.
class XmlReader {
 public:
  explicit XmlReader(std::string_view xml);

  enum class Event : std::uint8_t { start, end, finished, broken };
  /// Advances to the next tag. After `finished` or `broken`, returns that event again.
  Event next();
  /// Returns the name of the current element.
  [[nodiscard]] std::string_view name() const { return name_; }
  /// Returns the nesting depth of the current element; the root has depth 1.
  [[nodiscard]] std::size_t depth() const { return depth_ + (at_end_ ? 1 : 0); }
  /// At an end tag, returns the text of a leaf element, with references unresolved.
  [[nodiscard]] std::string_view raw_text() const { return text_; }

 private:
  Event open();
  Event close();
  Event fail();
  bool take_start_tag();
  bool take_end_tag();
  bool skip_markup();

  static constexpr std::size_t kDeepest = 16;

  std::string_view rest_;
  std::string_view name_;
  std::string_view text_;
  std::array<std::string_view, kDeepest> open_{};
  std::size_t depth_ = 0;
  bool at_end_ = false;
  bool leaf_ = false;           // only text has followed the last start tag
  bool close_pending_ = false;  // the end event of `<Element/>` is due
  bool seen_root_ = false;
  bool broken_ = false;
};

/// Resolves references such as `&amp;` and `&#10;`. Returns nullopt for an invalid reference.
[[nodiscard]] std::optional<std::string> resolve_references(std::string_view raw);

}  // namespace godwit
