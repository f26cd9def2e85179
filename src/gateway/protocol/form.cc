#include "gateway/protocol/form.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/text.h"
#include "gateway/protocol/subresources.h"
#include "http/url.h"
#include "objects/tags.h"
#include "store/s3/s3_xml.h"

namespace godwit::gateway {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxBoundarySize = 70;  // RFC 2046 §5.1.1
constexpr std::string_view kFilenameVariable = "${filename}";
constexpr auto kCredentialFields =
    std::to_array<std::string_view>({"awsaccesskeyid", "policy", "signature", "x-amz-signature"});
/// The fields that stand for the header of the same name, in addition to "x-amz-*".
constexpr auto kHeaderFields =
    std::to_array<std::string_view>({"cache-control", "content-disposition", "content-encoding",
                                     "content-language", "content-md5", "content-type", "expires"});

/// Returns a parameter of a header value such as `form-data; name="key"`, or "". Browsers
/// percent-encode quotes, so a backslash is not an escape.
std::string_view header_parameter(std::string_view header, std::string_view name) {
  std::ignore = take_until(header, ';');
  while (!header.empty()) {
    const std::string_view found = trim(take_until(header, '='));
    const bool is_quoted = header.starts_with('"');
    if (is_quoted) header.remove_prefix(1);
    const std::string_view value = take_until(header, is_quoted ? '"' : ';');
    if (equals_ignoring_case(found, name)) return value;
    if (is_quoted) std::ignore = take_until(header, ';');
  }
  return {};
}

std::string_view disposition_of(std::string_view part_headers) {
  for (std::string_view line : split(part_headers, '\n')) {
    if (equals_ignoring_case(take_until(line, ':'), "content-disposition"))
      return take_until(line, '\r');
  }
  return {};
}

/// Removes the text up to and including `end`, and returns the text before `end`.
S3Result<std::string_view> take_form_text(std::string_view& body, std::string_view end) {
  const std::size_t at = body.find(end);
  if (at == std::string_view::npos) {
    return refuse(kMalformedPost, "the form has no field 'file' in its first 32 KiB");
  }
  const std::string_view text = body.substr(0, at);
  body.remove_prefix(at + end.size());
  return text;
}

std::unexpected<S3Error> bad_form_policy(std::string_view problem) {
  return refuse(kInvalidPolicyDocument, fmt::format("the form's policy {}", problem));
}

/// Evaluates the conditions of a form's policy.
class FormConditions {
 public:
  FormConditions(Query fields, const std::string& bucket) : fields_(std::move(fields)) {
    fields_["bucket"] = bucket;
  }

  S3Result<void> check(const json& condition) {
    if (condition.is_object() && !condition.empty()) {
      for (const auto& member : condition.items())
        GODWIT_CHECK(compare("eq", lower(member.key()), member.value()));
      return {};
    }
    if (!condition.is_array() || condition.size() != 3 || !condition[0].is_string()) {
      return bad_form_policy("has a condition that is neither {FIELD: VALUE} nor a list of three");
    }
    const std::string operation = lower(condition[0].get<std::string>());
    if (operation == "content-length-range") return limit_size(condition[1], condition[2]);
    const std::string name = lower(text_of(condition[1]).value_or(""));
    if ((operation != "eq" && operation != "starts-with") || !name.starts_with('$')) {
      return bad_form_policy(fmt::format("has the unknown condition '{} {}'", operation, name));
    }
    return compare(operation, name.substr(1), condition[2]);
  }

  /// Checks that the holder of the form has added no field that changes the upload.
  [[nodiscard]] S3Result<SizeRange> finish() const {
    for (const auto& [name, value] : fields_) {
      const bool is_exempt = std::ranges::count(kCredentialFields, name) > 0 ||
                             name.starts_with("x-ignore-") || name.starts_with("x-amz-checksum-");
      if (is_exempt || checked_.contains(name)) continue;
      return refuse(kAccessDenied, fmt::format("the form's policy has no condition on '{}'", name));
    }
    return sizes_;
  }

 private:
  static std::optional<std::string> text_of(const json& value) {
    if (value.is_string()) return value.get<std::string>();
    if (value.is_number_unsigned()) return std::to_string(value.get<Bytes>());
    return std::nullopt;
  }

  S3Result<void> compare(std::string_view operation, const std::string& name, const json& operand) {
    const auto expected = text_of(operand);
    if (!expected) return bad_form_policy(fmt::format("must compare '{}' with a string", name));
    checked_.insert(name);
    const std::string& value = fields_[name];
    bool is_met = operation == "eq" ? value == *expected : value.starts_with(*expected);
    // Browsers use the last type of a list, such as "image/png, text/html".
    if (operation != "eq" && name == "content-type") {
      for (const std::string_view type : split(value, ','))
        is_met = is_met && trim(type).starts_with(*expected);
    }
    if (is_met) return {};
    return refuse(kAccessDenied, fmt::format("the field '{}' violates the form's policy", name));
  }

  S3Result<void> limit_size(const json& from, const json& to) {
    const auto min = parse_integer<Bytes>(text_of(from).value_or(""));
    const auto max = parse_integer<Bytes>(text_of(to).value_or(""));
    if (!min || !max) return bad_form_policy("needs two sizes in 'content-length-range'");
    sizes_ = {std::max(sizes_.min, *min), std::min(sizes_.max, *max)};
    return {};
  }

  Query fields_;
  std::set<std::string> checked_;
  SizeRange sizes_;
};

/// Converts the field "tagging" to the format of `x-amz-tagging`.
S3Result<std::string> tagging_header(std::string_view xml) {
  GODWIT_TRY(const Tags tags, parse_tagging(xml, kMaxObjectTags));
  std::string header;
  for (const auto& [key, value] : tags) {
    header += fmt::format("{}={}&", http::uri_encode(key, http::Slash::encode),
                          http::uri_encode(value, http::Slash::encode));
  }
  return header;
}

/// Returns true for a header on which the safety of an object depends.
bool is_safeguard(std::string_view name) {
  return name == "if-match" || name == "if-none-match" || name == "if-unmodified-since" ||
         name.starts_with("x-amz-object-lock-") || name.starts_with("x-amz-server-side-encryption");
}

}  // namespace

bool is_form_upload(const Request& request) {
  const auto is_selector = [](const auto& parameter) {
    return parameter.second.empty() || is_subresource(parameter.first);
  };
  return request.method == "POST" && !request.bucket.empty() && request.key.empty() &&
         std::ranges::none_of(request.query, is_selector);
}

S3Result<Form> Form::parse(std::string_view content_type, std::string_view body) {
  const std::string_view boundary = header_parameter(content_type, "boundary");
  if (!lower(content_type).starts_with("multipart/form-data") || boundary.empty() ||
      boundary.size() > kMaxBoundarySize) {
    return refuse(kMalformedPost, "a POST to a bucket must be multipart/form-data with a boundary");
  }
  Form form;
  form.delimiter = fmt::format("\r\n--{}", boundary);
  std::string_view rest = body;
  GODWIT_CHECK(take_form_text(rest, form.delimiter.substr(2)));
  std::string_view disposition;
  for (;;) {
    GODWIT_TRY(const std::string_view headers, take_form_text(rest, "\r\n\r\n"));
    disposition = disposition_of(headers);
    const std::string name = lower(header_parameter(disposition, "name"));
    if (name == "file") break;
    GODWIT_TRY(const std::string_view value, take_form_text(rest, form.delimiter));
    if (name.empty() || !form.fields.emplace(name, value).second) {
      return refuse(kMalformedPost, fmt::format("the field name '{}' is empty or repeated", name));
    }
  }
  form.file_offset = body.size() - rest.size();
  std::string& key = form.fields["key"];
  if (const std::size_t at = key.find(kFilenameVariable); at != std::string::npos) {
    const std::string_view path = header_parameter(disposition, "filename");
    key.replace(at, kFilenameVariable.size(), path.substr(path.find_last_of("/\\") + 1));
  }
  if (key.empty()) return refuse(kInvalidArgument, "the form needs a field 'key' before the file");
  return form;
}

std::string_view Form::field(std::string_view name) const {
  const auto found = fields.find(name);
  return found == fields.end() ? std::string_view() : found->second;
}

bool Form::has_credentials() const {
  return std::ranges::any_of(kCredentialFields,
                             [&](std::string_view name) { return fields.contains(name); });
}

S3Result<SizeRange> Form::check_policy(const std::string& bucket, WallTime now) const {
  const json policy =
      json::parse(from_base64(field("policy")).value_or(""), nullptr, /*allow_exceptions=*/false);
  if (policy.size() != 2 || !policy.contains("expiration") || !policy.contains("conditions")) {
    return bad_form_policy("must be base64 of a JSON object with 'expiration' and 'conditions'");
  }
  const json& expiration = policy.at("expiration");
  const std::string time = expiration.is_string() ? expiration.get<std::string>() : "";
  const auto expiry = time.ends_with('Z') ? s3::parse_timestamp(time) : std::nullopt;
  if (!expiry) return bad_form_policy("needs an 'expiration' such as 2030-01-31T12:00:00Z");
  if (now > *expiry) return refuse(kAccessDenied, "the form's policy has expired");
  if (!policy.at("conditions").is_array()) return bad_form_policy("needs a list in 'conditions'");
  FormConditions conditions(fields, bucket);
  for (const json& condition : policy.at("conditions")) GODWIT_CHECK(conditions.check(condition));
  return conditions.finish();
}

S3Result<Request> Form::to_put(Request post) const {
  post.method = "PUT";
  post.key = field("key");
  // The policy covers neither the headers nor the query of the POST.
  const http::Headers dropped = std::exchange(post.headers, {});
  post.query = {};
  for (const auto& [name, value] : fields) {
    if (name == "tagging" && !value.empty()) {
      GODWIT_TRY(std::string tags, tagging_header(value));
      post.headers.add("x-amz-tagging", std::move(tags));
    }
    if (name.starts_with("if-") && is_safeguard(name))
      return refuse(kNotImplemented, fmt::format("a form cannot have the condition '{}'", name));
    if (name != "acl" && !name.starts_with("x-amz-") &&
        std::ranges::count(kHeaderFields, name) == 0)
      continue;
    if (name.starts_with("x-amz-copy-") || !http::is_field_name(name) ||
        !http::is_field_value(value)) {
      return refuse(kInvalidArgument, fmt::format("the form's field '{}' is invalid", name));
    }
    post.headers.add(name == "acl" ? "x-amz-acl" : name, value);
  }
  for (const auto& [name, value] : post.headers.fields()) {
    if (post.headers.find(name) != value)
      return refuse(kInvalidArgument, fmt::format("the form has two values for '{}'", name));
  }
  for (const auto& [name, value] : dropped.fields()) {
    if (is_safeguard(name) && post.headers.find(name) != value)
      return refuse(kInvalidArgument,
                    fmt::format("a form applies only its fields, not the header '{}'", name));
  }
  return post;
}

}  // namespace godwit::gateway
