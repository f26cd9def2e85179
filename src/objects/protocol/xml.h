#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/units.h"
#include "objects/protocol/s3_error.h"

/// Writes and reads XML, the format in which clients send bucket settings and records hold them.
namespace godwit::objects {

/// Builds an XML document without the declaration. Element names must outlive the writer.
class XmlWriter {
 public:
  explicit XmlWriter(std::string_view root,
                     std::string_view xmlns = "http://s3.amazonaws.com/doc/2006-03-01/");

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

/// An element of a small XML document. All errors are MalformedXML and name the element.
struct XmlElement {
  std::string name;
  std::string text = {};
  std::vector<XmlElement> children = {};

  /// Parses a document of at most 20,000 elements whose root element must be `root`.
  [[nodiscard]] static S3Result<XmlElement> parse(std::string_view xml, std::string_view root);
  /// Checks the children against `schema`, such as "ID? Status Tag{}*". A name stands for an
  /// element that contains text, and a name with "{}" for an element that contains elements, which
  /// the caller checks in turn. Each occurs once, unless followed by '?', '*' or '+' as in a DTD.
  [[nodiscard]] S3Result<void> expect(std::string_view schema) const;

  /// Returns the first child with this name, or null.
  [[nodiscard]] const XmlElement* find(std::string_view child) const;
  /// Returns all children with this name.
  [[nodiscard]] std::vector<const XmlElement*> all(std::string_view child) const;
  /// Returns the text of the first child with this name, or "".
  [[nodiscard]] std::string text_of(std::string_view child) const;
  /// Parses a child's text. Returns nullopt if there is no such child.
  [[nodiscard]] S3Result<std::optional<std::int64_t>> integer_of(std::string_view child) const;
  [[nodiscard]] S3Result<std::optional<bool>> flag_of(std::string_view child) const;
  /// Formats this element as a document without the declaration.
  [[nodiscard]] std::string to_xml() const;
};

}  // namespace godwit::objects
