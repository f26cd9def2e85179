#include "objects/protocol/xml.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/xml_reader.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kMaxXmlElements = 20'000;

/// Returns true if `text` has a character that XML must escape.
bool needs_escaping(std::string_view text) {
  // The loop has no early exit, so that the compiler vectorises it.
  unsigned char found = 0;
  for (const char c : text) {
    found |= static_cast<unsigned char>(static_cast<unsigned char>(c) < ' ');
    found |= static_cast<unsigned char>(c == '&');
    found |= static_cast<unsigned char>(c == '<');
    found |= static_cast<unsigned char>(c == '>');
  }
  return found != 0;
}

std::unexpected<S3Error> bad_element(std::string_view name, std::string_view problem) {
  return refuse(kMalformedXml, fmt::format("<{}> {}", name.substr(0, 64), problem));
}

std::string_view name_in_schema(std::string_view term) {
  return term.substr(0, term.find_first_of("{?*+"));
}

// NOLINTNEXTLINE(misc-no-recursion): XmlReader limits the depth
void write_content(XmlWriter& xml, const XmlElement& element) {
  xml.text(element.text);
  for (const XmlElement& child : element.children) {
    write_content(xml.open(child.name), child);
    xml.close();
  }
}

}  // namespace

XmlWriter::XmlWriter(std::string_view root, std::string_view xmlns) : open_{root} {
  text_.append("<").append(root);
  // Clients recognize these two documents only without a namespace.
  const bool is_plain = root == "Error" || root == "PostResponse";
  if (!is_plain) text_.append(" xmlns=\"").append(xmlns).append("\"");
  text_ += '>';
}

XmlWriter& XmlWriter::open(std::string_view name) {
  text_ += '<';
  text_ += name;
  text_ += '>';
  open_.push_back(name);
  return *this;
}

XmlWriter& XmlWriter::close() {
  text_ += "</";
  text_ += open_.back();
  text_ += '>';
  open_.pop_back();
  return *this;
}

XmlWriter& XmlWriter::text(std::string_view text) {
  for (const char c : text) {
    if (c == '&') {
      text_ += "&amp;";
    } else if (c == '<') {
      text_ += "&lt;";
    } else if (c == '>') {
      text_ += "&gt;";
    } else if (static_cast<unsigned char>(c) < ' ') {
      text_ += fmt::format("&#{};", static_cast<int>(c));
    } else {
      text_ += c;
    }
  }
  return *this;
}

XmlWriter& XmlWriter::add(std::string_view name, std::string_view text) {
  if (needs_escaping(text)) return open(name).text(text).close();
  // A listing has thousands of plain elements, so append each element in one step.
  const std::size_t start = text_.size();
  text_.resize(start + 2 * name.size() + text.size() + std::string_view("<></>").size());
  char* out = text_.data() + start;
  const auto append = [&](std::string_view piece) { out = std::ranges::copy(piece, out).out; };
  append("<");
  append(name);
  append(">");
  append(text);
  append("</");
  append(name);
  append(">");
  return *this;
}

std::string XmlWriter::finish() {
  while (!open_.empty()) close();
  return std::move(text_);
}

S3Result<XmlElement> XmlElement::parse(std::string_view xml, std::string_view root) {
  using Event = XmlReader::Event;
  XmlReader reader(xml);
  if (reader.next() != Event::start || reader.name() != root) {
    return bad_element(root, "must be the root element");
  }
  XmlElement document{std::string(root)};
  std::vector<XmlElement*> path{&document};
  for (std::size_t count = 1; !path.empty();) {
    XmlElement& current = *path.back();
    const Event event = reader.next();
    if (event == Event::start) {
      if (++count > kMaxXmlElements) return bad_element(root, "has too many elements");
      current.children.push_back({std::string(reader.name())});
      path.push_back(&current.children.back());
      continue;
    }
    auto content = resolve_references(reader.raw_text());
    if (event != Event::end || !content || !is_utf8(*content) || content->contains('\0')) {
      return bad_element(current.name, "is not well-formed");
    }
    current.text = *std::move(content);
    path.pop_back();
  }
  if (reader.next() != Event::finished) return bad_element(root, "must end the document");
  return document;
}

S3Result<void> XmlElement::expect(std::string_view schema) const {
  if (text.find_first_not_of(" \t\r\n") != std::string::npos) {
    return bad_element(name, "must not contain text");
  }
  const std::vector<std::string_view> terms = split(schema, ' ');
  for (const XmlElement& child : children) {
    const auto term = std::ranges::find(terms, std::string_view(child.name), name_in_schema);
    if (term == terms.end()) {
      return bad_element(child.name, fmt::format("is not supported in <{}>", name));
    }
    if (!term->contains('{') && !child.children.empty()) {
      return bad_element(child.name, "must contain only text");
    }
  }
  for (const std::string_view term : terms) {
    if (term.ends_with('*')) continue;
    const std::string_view child = name_in_schema(term);
    const auto count = std::ranges::count(children, child, &XmlElement::name);
    if (count == 0 && !term.ends_with('?')) {
      return bad_element(child, fmt::format("is missing in <{}>", name));
    }
    if (count > 1 && !term.ends_with('+')) {
      return bad_element(child, fmt::format("may occur only once in <{}>", name));
    }
  }
  return {};
}

const XmlElement* XmlElement::find(std::string_view child) const {
  const auto found = std::ranges::find(children, child, &XmlElement::name);
  return found == children.end() ? nullptr : &*found;
}

std::vector<const XmlElement*> XmlElement::all(std::string_view child) const {
  std::vector<const XmlElement*> found;
  for (const XmlElement& element : children) {
    if (element.name == child) found.push_back(&element);
  }
  return found;
}

std::string XmlElement::text_of(std::string_view child) const {
  const XmlElement* const element = find(child);
  return element == nullptr ? "" : element->text;
}

S3Result<std::optional<std::int64_t>> XmlElement::integer_of(std::string_view child) const {
  const XmlElement* const element = find(child);
  if (element == nullptr) return std::nullopt;
  if (const auto number = parse_integer<std::int64_t>(element->text)) return number;
  return bad_element(child, "must be an integer");
}

S3Result<std::optional<bool>> XmlElement::flag_of(std::string_view child) const {
  const XmlElement* const element = find(child);
  if (element == nullptr) return std::nullopt;
  const bool is_true = element->text == "true";
  if (is_true || element->text == "false") return std::optional(is_true);
  return bad_element(child, "must be true or false");
}

std::string XmlElement::to_xml() const {
  XmlWriter xml(name);
  write_content(xml, *this);
  return xml.finish();
}

}  // namespace godwit::objects
