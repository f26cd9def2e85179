#pragma once

#include <optional>
#include <string>
#include <vector>

#include "objects/bucket.h"

/// The rules by which a bucket admits web pages of other origins. All functions are pure.
/// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Elements of a CORS configuration".
namespace godwit::objects {

struct CorsRule {
  std::vector<std::string> origins;  ///< patterns (wildcard.h)
  std::vector<std::string> methods;
  std::vector<std::string> headers;  ///< patterns in lower case
  std::vector<std::string> exposed_headers;
  std::optional<std::int64_t> max_age_seconds;
};

struct CorsRules {
  std::vector<CorsRule> rules;

  /// Errors: MalformedXML, InvalidRequest.
  [[nodiscard]] static S3Result<CorsRules> parse(std::string_view xml);
  /// Returns the first rule that allows a request, or null. `headers` are separated by commas.
  [[nodiscard]] const CorsRule* find(std::string_view origin, std::string_view method,
                                     std::string_view headers) const;
};

[[nodiscard]] S3Result<std::string> normalize_cors(std::string_view xml, const std::string& bucket);
inline constexpr BucketSetting kCorsSetting{
    "cors", {404, "NoSuchCORSConfiguration"}, normalize_cors};

}  // namespace godwit::objects
