#include "objects/lifecycle.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>
#include <span>
#include <utility>

#include "base/checksum.h"
#include "base/timestamp.h"
#include "store/s3/s3_xml.h"
#include "store/tiers.h"

namespace godwit::objects {
namespace {

constexpr std::string_view kLifecycleRoot = "LifecycleConfiguration";
constexpr std::size_t kMaxLifecycleIdLength = 255;
constexpr std::int64_t kMaxLifecycleDays = 36'500;
constexpr std::int64_t kMaxKeptNoncurrent = 100;

/// Reads the child `name` into `value`, if there is such a child.
S3Result<void> read_bounded(const XmlElement& parent, std::string_view name, std::int64_t min,
                            std::int64_t max, std::optional<std::uint64_t>& value) {
  GODWIT_TRY(const auto number, parent.integer_of(name));
  if (!number) return {};
  if (value) return refuse(kMalformedXml, fmt::format("<{}> may occur only once per rule", name));
  if (*number < min || *number > max) {
    return refuse(kInvalidArgument, fmt::format("<{}> must be between {} and {}", name, min, max));
  }
  value = static_cast<std::uint64_t>(*number);
  return {};
}

/// Adds the conditions that are children of `parent`.
S3Result<void> narrow_filter(const XmlElement& parent, LifecycleFilter& filter) {
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  const std::string prefix = parent.text_of("Prefix");
  if (prefix.starts_with(filter.prefix)) filter.prefix = prefix;
  if (!filter.prefix.starts_with(prefix)) {
    return refuse(kInvalidArgument, "the <Prefix> elements of a rule exclude each other");
  }
  GODWIT_CHECK(read_bounded(parent, "ObjectSizeGreaterThan", 0, kMax, filter.larger_than));
  GODWIT_CHECK(read_bounded(parent, "ObjectSizeLessThan", 1, kMax, filter.smaller_than));
  if (filter.smaller_than && filter.smaller_than <= filter.larger_than) {
    return refuse(kInvalidArgument, "<ObjectSizeLessThan> must exceed <ObjectSizeGreaterThan>");
  }
  return add_tag_elements(parent, kMaxObjectTags, filter.tags);
}

/// S3 requires <And> around several conditions. Like Ceph RGW, godwit also accepts them without.
S3Result<LifecycleFilter> parse_lifecycle_filter(const XmlElement& rule) {
  const std::string conditions = "Prefix? Tag{}* ObjectSizeGreaterThan? ObjectSizeLessThan?";
  LifecycleFilter filter;
  filter.prefix = rule.text_of("Prefix");
  const XmlElement* const outer = rule.find("Filter");
  if (outer == nullptr) return filter;
  GODWIT_CHECK(outer->expect(conditions + " And{}?"));
  GODWIT_CHECK(narrow_filter(*outer, filter));
  if (const XmlElement* const inner = outer->find("And")) {
    GODWIT_CHECK(inner->expect(conditions));
    GODWIT_CHECK(narrow_filter(*inner, filter));
  }
  return filter;
}

S3Result<WallTime> parse_midnight(const std::string& text) {
  if (const std::optional<WallTime> time = s3::parse_timestamp(text)) {
    const std::string midnight = format_time("%Y-%m-%dT00:00:00", *time);
    for (const char* const zone : {"Z", ".000Z", ".000000Z", "+00:00"}) {
      if (text == midnight + zone) return *time;
    }
  }
  return refuse(kInvalidArgument, "<Date> must be midnight UTC, such as 2030-01-31T00:00:00Z");
}

S3Result<void> read_expiration(const XmlElement& action, LifecycleRule& rule) {
  GODWIT_CHECK(action.expect("Days? Date? ExpiredObjectDeleteMarker?"));
  GODWIT_CHECK(read_bounded(action, "Days", 1, kMaxLifecycleDays, rule.days));
  if (const XmlElement* const date = action.find("Date")) {
    GODWIT_TRY(rule.date, parse_midnight(date->text));
  }
  GODWIT_TRY(const auto markers, action.flag_of("ExpiredObjectDeleteMarker"));
  rule.expires_lone_markers = markers.value_or(false);
  if (action.children.empty() || (rule.days && rule.date)) {
    return refuse(kMalformedXml,
                  "<Expiration> needs one of <Days>, <Date> and <ExpiredObjectDeleteMarker>");
  }
  return {};
}

S3Result<void> read_noncurrent_expiration(const XmlElement& action, LifecycleRule& rule) {
  GODWIT_CHECK(action.expect("NoncurrentDays? NewerNoncurrentVersions?"));
  if (action.children.empty()) return action.expect("NoncurrentDays");
  std::optional<std::uint64_t> days;
  std::optional<std::uint64_t> kept;
  GODWIT_CHECK(read_bounded(action, "NoncurrentDays", 1, kMaxLifecycleDays, days));
  GODWIT_CHECK(read_bounded(action, "NewerNoncurrentVersions", 1, kMaxKeptNoncurrent, kept));
  rule.noncurrent_days = days.value_or(0);
  rule.kept_noncurrent = kept.value_or(0);
  return {};
}

S3Result<LifecycleTransition> parse_transition(const XmlElement& action) {
  LifecycleTransition transition{.storage_class = action.text_of("StorageClass")};
  if (action.name == "Transition") {
    GODWIT_CHECK(action.expect("Days? Date? StorageClass"));
    GODWIT_CHECK(read_bounded(action, "Days", 0, kMaxLifecycleDays, transition.days));
    if (const XmlElement* const date = action.find("Date")) {
      GODWIT_TRY(transition.date, parse_midnight(date->text));
    }
    if (transition.days.has_value() == transition.date.has_value())
      return refuse(kMalformedXml, "<Transition> needs either <Days> or <Date>");
  } else {
    GODWIT_CHECK(action.expect("NoncurrentDays NewerNoncurrentVersions? StorageClass"));
    std::optional<std::uint64_t> kept;
    GODWIT_CHECK(read_bounded(action, "NoncurrentDays", 0, kMaxLifecycleDays, transition.days));
    GODWIT_CHECK(read_bounded(action, "NewerNoncurrentVersions", 1, kMaxKeptNoncurrent, kept));
    transition.kind = LifecycleSubject::Kind::noncurrent;
    transition.kept_noncurrent = kept.value_or(0);
  }
  const auto allowed = std::span(kStorageClasses).subspan(coldness_of("STANDARD_IA"));
  if (std::ranges::contains(allowed, transition.storage_class)) return transition;
  return refuse(kInvalidArgument,
                fmt::format("the <StorageClass> of <{}> must be a class with instant reads: {}",
                            action.name, fmt::join(allowed, ", ")));
}

S3Result<void> read_lifecycle_actions(const XmlElement& element, LifecycleRule& rule) {
  for (const XmlElement& action : element.children) {
    if (!action.name.ends_with("Transition")) continue;
    GODWIT_TRY(rule.transitions.emplace_back(), parse_transition(action));
  }
  const XmlElement* const current = element.find("Expiration");
  const XmlElement* const noncurrent = element.find("NoncurrentVersionExpiration");
  const XmlElement* const uploads = element.find("AbortIncompleteMultipartUpload");
  if (current == nullptr && noncurrent == nullptr && uploads == nullptr &&
      rule.transitions.empty()) {
    return refuse(kInvalidArgument, "<Rule> needs an action, such as <Expiration>");
  }
  if (current != nullptr) GODWIT_CHECK(read_expiration(*current, rule));
  if (noncurrent != nullptr) GODWIT_CHECK(read_noncurrent_expiration(*noncurrent, rule));
  if (uploads == nullptr) return {};
  GODWIT_CHECK(uploads->expect("DaysAfterInitiation"));
  return read_bounded(*uploads, "DaysAfterInitiation", 1, kMaxLifecycleDays, rule.upload_days);
}

S3Result<LifecycleRule> parse_lifecycle_rule(const XmlElement& element) {
  GODWIT_CHECK(
      element.expect("ID? Status Prefix? Filter{}? Expiration{}? "
                     "Transition{}* NoncurrentVersionTransition{}* "
                     "NoncurrentVersionExpiration{}? AbortIncompleteMultipartUpload{}?"));
  LifecycleRule rule;
  rule.id = element.text_of("ID");
  if (rule.id.size() > kMaxLifecycleIdLength) {
    return refuse(kInvalidArgument, "<ID> is limited to 255 bytes");
  }
  GODWIT_TRY(rule.filter, parse_lifecycle_filter(element));
  GODWIT_CHECK(read_lifecycle_actions(element, rule));
  if ((rule.upload_days || rule.expires_lone_markers) && !rule.filter.is_prefix_only()) {
    const char* const action =
        rule.upload_days ? "AbortIncompleteMultipartUpload" : "ExpiredObjectDeleteMarker";
    return refuse(kInvalidArgument, fmt::format("<{}> cannot filter by tag or size", action));
  }
  return rule;
}

S3Result<Lifecycle> lifecycle_in(const XmlElement& document) {
  GODWIT_CHECK(document.expect("Rule{}+"));
  Lifecycle lifecycle;
  std::set<std::string> ids;
  for (const XmlElement& element : document.children) {
    GODWIT_TRY(LifecycleRule rule, parse_lifecycle_rule(element));
    if (!rule.id.empty() && !ids.insert(rule.id).second) {
      return refuse(kInvalidArgument, fmt::format("two rules have the <ID> '{}'", rule.id));
    }
    const std::string status = element.text_of("Status");
    if (status == "Disabled") continue;
    if (status != "Enabled") return refuse(kMalformedXml, "<Status> must be Enabled or Disabled");
    lifecycle.rules.push_back(std::move(rule));
  }
  return lifecycle;
}

/// Returns the end of a period that begins at `since`.
std::optional<WallTime> end_of_period(WallTime since, std::optional<std::uint64_t> days,
                                      Duration day) {
  const Duration period = day * static_cast<std::int64_t>(days.value_or(0));
  if (!days || since > WallTime::max() - period - day) return std::nullopt;
  const WallTime end = since + period;
  return day == kLifecycleDay ? WallTime(std::chrono::ceil<std::chrono::days>(end)) : end;
}

/// Returns when `rule` expires a subject that passes its filter.
std::optional<WallTime> due_time(const LifecycleRule& rule, const LifecycleSubject& subject,
                                 Duration day) {
  const auto after = [&](auto days) { return end_of_period(subject.since, days, day); };
  using enum LifecycleSubject::Kind;
  if (subject.kind == upload) return after(rule.upload_days);
  if (subject.kind == noncurrent) {
    if (subject.newer_noncurrent < rule.kept_noncurrent) return std::nullopt;
    return after(rule.noncurrent_days);
  }
  if (subject.kind == lone_marker && rule.expires_lone_markers) return subject.since;
  return rule.date ? rule.date : after(rule.days);
}

}  // namespace

const char* name_of(LifecycleSubject::Kind kind) {
  constexpr std::array kNames{"current", "noncurrent", "delete_marker", "upload"};
  return kNames.at(static_cast<std::size_t>(kind));
}

bool LifecycleFilter::matches(const LifecycleSubject& subject) const {
  if (!subject.key.starts_with(prefix)) return false;
  if (!subject.size) return is_prefix_only();
  if (larger_than && subject.size <= larger_than) return false;
  if (smaller_than && subject.size >= smaller_than) return false;
  return !subject.tags || std::ranges::includes(*subject.tags, tags);
}

S3Result<Lifecycle> Lifecycle::parse(std::string_view xml) {
  GODWIT_TRY(const XmlElement document, XmlElement::parse(xml, kLifecycleRoot));
  return lifecycle_in(document);
}

std::optional<Lifecycle::Expiration> Lifecycle::expiration_of(const LifecycleSubject& subject,
                                                              Duration day) const {
  std::optional<Expiration> earliest;
  for (const LifecycleRule& rule : rules) {
    if (!rule.filter.matches(subject)) continue;
    const std::optional<WallTime> due = due_time(rule, subject, day);
    if (due && (!earliest || *due < earliest->time)) earliest = Expiration{*due, rule.id};
  }
  return earliest;
}

std::string Lifecycle::class_due(const LifecycleSubject& subject, WallTime now,
                                 Duration day) const {
  std::string_view coldest = subject.storage_class;
  for (const LifecycleRule& rule : rules) {
    const bool has_size_filter = rule.filter.larger_than || rule.filter.smaller_than;
    if (!rule.filter.matches(subject) || (subject.size < kMinColdSize && !has_size_filter))
      continue;
    for (const LifecycleTransition& next : rule.transitions) {
      if (next.kind != subject.kind || subject.newer_noncurrent < next.kept_noncurrent) continue;
      const auto due = next.date ? next.date : end_of_period(subject.since, next.days, day);
      if (due && *due <= now && coldness_of(next.storage_class) > coldness_of(coldest))
        coldest = next.storage_class;
    }
  }
  return coldest == subject.storage_class ? "" : std::string(coldest);
}

std::vector<std::string> Lifecycle::prefixes() const {
  std::set<std::string> sorted;
  for (const LifecycleRule& rule : rules) {
    if (rule.days || rule.date || rule.expires_lone_markers || rule.noncurrent_days ||
        !rule.transitions.empty()) {
      sorted.insert(rule.filter.prefix);
    }
  }
  std::vector<std::string> disjoint;
  for (const std::string& prefix : sorted) {
    if (disjoint.empty() || !prefix.starts_with(disjoint.back())) disjoint.push_back(prefix);
  }
  return disjoint;
}

bool has_transitions(std::string_view xml) {
  const auto moves = [](const LifecycleRule& rule) { return !rule.transitions.empty(); };
  return std::ranges::any_of(Lifecycle::parse(xml).value_or(Lifecycle()).rules, moves);
}

S3Result<std::string> normalize_lifecycle(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_TRY(XmlElement document, XmlElement::parse(xml, kLifecycleRoot));
  GODWIT_CHECK(lifecycle_in(document));
  const std::string digest = to_hex(md5(as_bytes(xml))).substr(0, 16);
  int number = 0;
  for (XmlElement& rule : document.children) {
    if (!rule.text_of("ID").empty()) continue;
    std::erase_if(rule.children, [](const XmlElement& child) { return child.name == "ID"; });
    rule.children.push_back({"ID", fmt::format("{}-{}", digest, ++number)});
  }
  std::string normalized = document.to_xml();
  GODWIT_CHECK(Lifecycle::parse(normalized));  // the IDs count against the limit on elements
  return normalized;
}

}  // namespace godwit::objects
