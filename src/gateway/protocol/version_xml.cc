#include "gateway/protocol/version_xml.h"

#include <fmt/format.h>

#include <string>

#include "base/integer.h"
#include "store/s3/s3_time.h"

namespace godwit::gateway {
namespace {

std::unexpected<S3Error> bad_element(std::string_view name, std::string_view problem) {
  return refuse(kMalformedXml, fmt::format("<{}> {}", name, problem));
}

S3Result<RetentionMode> mode_in(const XmlElement& parent) {
  if (const auto mode = parse_retention_mode(parent.text_of("Mode"))) return *mode;
  return bad_element("Mode", "must be GOVERNANCE or COMPLIANCE");
}

}  // namespace

const char* mode_name(RetentionMode mode) {
  GODWIT_ASSERT(mode != RetentionMode::none);
  return mode == RetentionMode::compliance ? "COMPLIANCE" : "GOVERNANCE";
}

std::optional<RetentionMode> parse_retention_mode(std::string_view name) {
  for (const RetentionMode mode : {RetentionMode::governance, RetentionMode::compliance}) {
    if (name == mode_name(mode)) return mode;
  }
  return std::nullopt;
}

std::optional<RetentionDate> parse_retention_date(std::string_view text) {
  const std::optional<WallTime> time = s3::parse_zoned_time(text);
  if (!time) return std::nullopt;
  return std::chrono::ceil<std::chrono::milliseconds>(*time);
}

S3Result<Versioning> parse_versioning(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "VersioningConfiguration"));
  GODWIT_CHECK(root.expect("Status MfaDelete?"));
  if (root.find("MfaDelete") != nullptr && root.text_of("MfaDelete") != "Disabled") {
    return refuse(kNotImplemented, "godwit does not support <MfaDelete>");
  }
  if (root.text_of("Status") == "Enabled") return Versioning::enabled;
  if (root.text_of("Status") == "Suspended") return Versioning::suspended;
  return bad_element("Status", "must be Enabled or Suspended");
}

S3Result<replica::DefaultRetention> parse_lock_configuration(std::string_view xml) {
  using replica::DefaultRetention;
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "ObjectLockConfiguration"));
  GODWIT_CHECK(root.expect("ObjectLockEnabled Rule{}?"));
  if (root.text_of("ObjectLockEnabled") != "Enabled") {
    return bad_element("ObjectLockEnabled", "must be Enabled");
  }
  const XmlElement* const rule = root.find("Rule");
  if (rule == nullptr) return DefaultRetention();
  GODWIT_CHECK(rule->expect("DefaultRetention{}"));
  const XmlElement& retention = rule->children.front();
  const bool has_days = retention.find("Days") != nullptr;
  const std::string unit = has_days ? "Days" : "Years";
  GODWIT_CHECK(retention.expect("Mode " + unit));
  GODWIT_TRY(const RetentionMode mode, mode_in(retention));
  const std::uint32_t max = has_days ? DefaultRetention::kMaxDays : DefaultRetention::kMaxYears;
  const std::uint32_t period = parse_integer<std::uint32_t>(retention.text_of(unit)).value_or(0);
  if (period == 0 || period > max) {
    return refuse(kInvalidRetentionPeriod, fmt::format("<{}> must be from 1 to {}", unit, max));
  }
  return DefaultRetention{mode, has_days ? period : 0, has_days ? 0 : period};
}

S3Result<Retention> parse_retention(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "Retention"));
  GODWIT_CHECK(root.expect("Mode? RetainUntilDate?"));
  if (root.children.empty()) return Retention();
  GODWIT_CHECK(root.expect("Mode RetainUntilDate"));
  GODWIT_TRY(const RetentionMode mode, mode_in(root));
  const auto until = parse_retention_date(root.text_of("RetainUntilDate"));
  if (!until) return bad_element("RetainUntilDate", "must be an RFC 3339 date up to the year 2200");
  return Retention{mode, *until};
}

S3Result<bool> parse_legal_hold(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "LegalHold"));
  GODWIT_CHECK(root.expect("Status"));
  const std::string status = root.text_of("Status");
  if (status != "ON" && status != "OFF") return bad_element("Status", "must be ON or OFF");
  return status == "ON";
}

}  // namespace godwit::gateway
