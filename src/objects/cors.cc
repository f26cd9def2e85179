#include "objects/cors.h"

#include <fmt/format.h>

#include "base/text.h"
#include "objects/protocol/wildcard.h"
#include "objects/protocol/xml.h"

namespace godwit::objects {
namespace {

constexpr std::size_t kMaxCorsRules = 100;
constexpr std::size_t kMaxPreflightHeaders = 100;

bool is_cors_method(std::string_view text) {
  return text == "GET" || text == "HEAD" || text == "PUT" || text == "POST" || text == "DELETE";
}

bool is_cors_pattern(std::string_view text) {
  const auto is_legal = [](char c) { return c > ' ' && c <= '~' && c != ','; };
  return !text.empty() && is_wildcard_pattern(text) && std::ranges::all_of(text, is_legal);
}

S3Result<std::vector<std::string>> cors_values(const XmlElement& rule, std::string_view name) {
  const bool is_method = name == "AllowedMethod";
  std::vector<std::string> values;
  for (const XmlElement* const element : rule.all(name)) {
    if (is_method ? !is_cors_method(element->text) : !is_cors_pattern(element->text)) {
      const char* const expected =
          is_method ? "GET, HEAD, PUT, POST or DELETE" : "one name with at most one '*'";
      return refuse(kInvalidRequest, fmt::format("<{}> must be {}", name, expected));
    }
    values.push_back(element->text);
  }
  return values;
}

S3Result<CorsRule> parse_cors_rule(const XmlElement& element) {
  GODWIT_CHECK(element.expect(
      "ID? AllowedOrigin+ AllowedMethod+ AllowedHeader* ExposeHeader* MaxAgeSeconds?"));
  CorsRule rule;
  GODWIT_TRY(rule.origins, cors_values(element, "AllowedOrigin"));
  GODWIT_TRY(rule.methods, cors_values(element, "AllowedMethod"));
  GODWIT_TRY(rule.headers, cors_values(element, "AllowedHeader"));
  GODWIT_TRY(rule.exposed_headers, cors_values(element, "ExposeHeader"));
  GODWIT_TRY(rule.max_age_seconds, element.integer_of("MaxAgeSeconds"));
  if (rule.max_age_seconds.value_or(0) < 0) {
    return refuse(kInvalidRequest, "<MaxAgeSeconds> must not be negative");
  }
  for (std::string& header : rule.headers) header = lower(header);
  return rule;
}

}  // namespace

S3Result<CorsRules> CorsRules::parse(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "CORSConfiguration"));
  GODWIT_CHECK(root.expect("CORSRule{}+"));
  if (root.children.size() > kMaxCorsRules) {
    return refuse(kInvalidRequest, "<CORSRule> may occur at most 100 times");
  }
  CorsRules parsed;
  for (const XmlElement& element : root.children) {
    GODWIT_TRY(parsed.rules.emplace_back(), parse_cors_rule(element));
  }
  return parsed;
}

const CorsRule* CorsRules::find(std::string_view origin, std::string_view method,
                                std::string_view headers) const {
  const std::string lowered = lower(headers);
  const std::vector<std::string_view> names = split(lowered, ',');
  if (names.size() > kMaxPreflightHeaders) return nullptr;
  for (const CorsRule& rule : rules) {
    const auto is_allowed = [&](std::string_view name) {
      return matches_any_wildcard(rule.headers, trim(name));
    };
    if (std::ranges::count(rule.methods, method) > 0 &&
        matches_any_wildcard(rule.origins, origin) && std::ranges::all_of(names, is_allowed)) {
      return &rule;
    }
  }
  return nullptr;
}

S3Result<std::string> normalize_cors(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_CHECK(CorsRules::parse(xml));
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "CORSConfiguration"));
  return root.to_xml();
}

}  // namespace godwit::objects
