#include "objects/notifications.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/described.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "objects/protocol/wildcard.h"
#include "objects/protocol/xml.h"

namespace godwit::objects {

BOOST_DESCRIBE_STRUCT(EventOrigin, (), (method, principal, address, request_id))

namespace {

constexpr std::string_view kNotificationRoot = "NotificationConfiguration";
constexpr std::size_t kMaxNotificationRules = 100;
constexpr std::size_t kMaxNotificationId = 255;
constexpr auto kEventNames = std::to_array<std::string_view>(
    {"s3:ObjectCreated:*", "s3:ObjectCreated:Put", "s3:ObjectCreated:Post", "s3:ObjectCreated:Copy",
     "s3:ObjectCreated:CompleteMultipartUpload", "s3:ObjectRemoved:*", "s3:ObjectRemoved:Delete",
     "s3:ObjectRemoved:DeleteMarkerCreated"});

/// Returns NAME from "arn:aws:sqs:REGION:ACCOUNT:NAME", or from "arn:minio:sqs::NAME:webhook".
S3Result<std::string> webhook_in(const std::string& arn) {
  const std::vector<std::string_view> fields = split(arn, ':');
  if (fields.size() == 6 && fields[0] == "arn") {
    const std::string_view name = fields[fields[1] == "minio" ? 4 : 5];
    if (is_webhook_name(name)) return std::string(name);
  }
  return refuse(kInvalidArgument, "a destination must have the form arn:aws:sqs:::WEBHOOK");
}

S3Result<void> add_key_filter(const XmlElement& filter, NotificationRule& rule) {
  GODWIT_CHECK(filter.expect("S3Key{}?"));
  const XmlElement* const key = filter.find("S3Key");
  if (key == nullptr) return {};
  GODWIT_CHECK(key->expect("FilterRule{}*"));
  for (const XmlElement& condition : key->children) {
    GODWIT_CHECK(condition.expect("Name Value"));
    const std::string name = lower(condition.text_of("Name"));
    std::string& value = name == "prefix" ? rule.prefix : rule.suffix;
    if ((name != "prefix" && name != "suffix") || !value.empty())
      return refuse(kInvalidArgument, "a filter may have one prefix and one suffix");
    value = condition.text_of("Value");
  }
  return {};
}

S3Result<NotificationRule> parse_notification_rule(const XmlElement& element) {
  const std::string target = element.name == "QueueConfiguration" ? "Queue" : "Topic";
  GODWIT_CHECK(element.expect("Id? Event+ Filter{}? " + target));
  NotificationRule rule{.id = element.text_of("Id")};
  if (rule.id.size() > kMaxNotificationId)
    return refuse(kInvalidArgument, "<Id> is limited to 255 bytes");
  GODWIT_TRY(rule.webhook, webhook_in(element.text_of(target)));
  for (const XmlElement* const event : element.all("Event")) {
    // `mc event add` asks for reads by default, together with writes and deletes.
    if (event->text.starts_with("s3:ObjectAccessed:")) continue;
    if (std::ranges::count(kEventNames, event->text) == 0) {
      return refuse(kInvalidArgument, fmt::format("the event '{}' must be one of {}", event->text,
                                                  fmt::join(kEventNames, ", ")));
    }
    rule.events.push_back(event->text);
  }
  if (rule.events.empty())
    return refuse(kInvalidArgument, "godwit sends no events for reads (s3:ObjectAccessed)");
  if (const XmlElement* const filter = element.find("Filter"))
    GODWIT_CHECK(add_key_filter(*filter, rule));
  return rule;
}

/// Encodes a key as S3 does in events: like a form's value, but with its slashes.
std::string form_encoded(std::string_view key) {
  std::string text;
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || std::string_view("-_./ ").contains(c)) {
      text += c == ' ' ? '+' : c;
    } else {
      text += fmt::format("%{:02X}", byte);
    }
  }
  return text;
}

}  // namespace

bool is_webhook_name(std::string_view name) {
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_';
  };
  return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, is_legal);
}

S3Result<Notifications> Notifications::parse(std::string_view xml, const std::string& bucket_name) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, kNotificationRoot));
  GODWIT_CHECK(root.expect("QueueConfiguration{}* TopicConfiguration{}*"));
  if (root.children.size() > kMaxNotificationRules)
    return refuse(kInvalidArgument, "a bucket may have 100 notification rules");
  Notifications parsed{bucket_name};
  for (const XmlElement& element : root.children) {
    GODWIT_TRY(parsed.rules.emplace_back(), parse_notification_rule(element));
  }
  return parsed;
}

S3Result<std::string> normalize_notifications(std::string_view xml, const std::string& bucket) {
  GODWIT_CHECK(Notifications::parse(xml, bucket));
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, kNotificationRoot));
  return root.to_xml();
}

/// Ignores the kind of the write, because each write of a key ends the state that the previous
/// write has left. Copies the rules, so that the bucket can be deleted before the delivery.
std::string Notifications::subscriptions(const std::string& key, const EventOrigin& origin) const {
  std::map<std::string, Fields> wanted;  // the rule's ID, by webhook and event
  for (const NotificationRule& rule : rules) {
    if (!key.starts_with(rule.prefix) || !key.ends_with(rule.suffix)) continue;
    for (const std::string& event : rule.events) wanted[rule.webhook].emplace(event, rule.id);
  }
  group::Subscriptions all;
  for (const auto& [webhook, events] : wanted) all[webhook] = pack(bucket, key, origin, events);
  return all.empty() ? "" : pack(all);
}

Result<std::string> event_message(const group::Notice& notice, const std::string& region) {
  using Document = nlohmann::ordered_json;
  std::string bucket;
  std::string key;
  EventOrigin origin;
  Fields events;
  if (!unpack(notice.subscription, bucket, key, origin, events))
    return fail(Code::corrupted, "the record of an event is damaged");
  const replica::Label label = replica::Label::parse(notice.version.label);
  std::string name = "ObjectCreated:" + origin.method;
  if (label.is_marker) name = "ObjectRemoved:DeleteMarkerCreated";
  if (notice.is_removal) name = "ObjectRemoved:Delete";
  const auto rule = std::ranges::find_if(
      events, [&](const auto& event) { return matches_wildcard(event.first, "s3:" + name); });
  if (rule == events.end()) return "";

  Document object = {{"key", form_encoded(key)}, {"sequencer", notice.sequence}};
  if (!label.is_null) object["versionId"] = label.public_id();
  if (!label.is_marker && !notice.is_removal) {
    object["size"] = notice.version.size;
    object["eTag"] = notice.version.etag;
  }
  const Document place = {{"name", bucket},
                          {"ownerIdentity", {{"principalId", "godwit"}}},
                          {"arn", "arn:aws:s3:::" + bucket}};
  Document message;
  message["Records"][0] = {
      {"eventVersion", "2.1"},
      {"eventSource", "aws:s3"},
      {"awsRegion", region},
      {"eventTime", timestamp(notice.time)},
      {"eventName", name},
      {"userIdentity", {{"principalId", origin.principal}}},
      {"requestParameters", {{"sourceIPAddress", origin.address}}},
      {"responseElements", {{"x-amz-request-id", origin.request_id}, {"x-amz-id-2", ""}}},
      {"s3",
       {{"s3SchemaVersion", "1.0"},
        {"configurationId", rule->second},
        {"bucket", place},
        {"object", object}}}};
  return message.dump(-1, ' ', false, Document::error_handler_t::replace);
}

}  // namespace godwit::objects
