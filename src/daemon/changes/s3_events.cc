#include "daemon/changes/s3_events.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <span>
#include <utility>

#include "base/percent.h"
#include "base/utf8.h"

namespace godwit::daemon {
namespace {

using namespace std::string_view_literals;

std::unexpected<Error> invalid_notification(const std::string& what) {
  return fail(
      Error(Code::invalid_argument, "invalid S3 event notification: " + what)
          .with_hint("the supported formats are AWS (direct or through SNS), MinIO and Ceph RGW"));
}

/// Returns a string member, or nullopt if it is missing or not a string.
std::optional<std::string> string_member(const nlohmann::json& json, const char* name) {
  const auto found = json.find(name);
  if (found == json.end() || !found->is_string()) return std::nullopt;
  return found->get<std::string>();
}

/// Returns the possible forms of a key. AWS and MinIO URL-encode keys, but for Ceph it depends on
/// the release. Checking an extra key is harmless.
Result<std::vector<std::string>> key_candidates(const std::string& key,
                                                std::string_view event_source) {
  const bool may_be_plain = event_source.starts_with("ceph:");
  std::vector<std::string> keys;
  std::string decoded = key;
  const bool is_encoded = percent_decode(decoded, Plus::space);
  if (is_encoded) keys.push_back(decoded);
  if (may_be_plain && (!is_encoded || decoded != key)) keys.push_back(key);
  std::erase_if(keys, [](const std::string& form) { return form.empty() || !is_utf8(form); });
  if (keys.empty()) return invalid_notification(fmt::format("the key '{}' cannot be decoded", key));
  return keys;
}

bool has_any_prefix(std::string_view name, std::span<const std::string_view> prefixes) {
  if (name.starts_with("s3:")) name.remove_prefix(3);
  return std::ranges::any_of(prefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

S3Event classify_event(std::string name) {
  constexpr std::array kRemovals = {"ObjectRemoved:"sv, "ObjectLifecycle:Expiration"sv,
                                    "LifecycleExpiration:"sv};
  constexpr std::array kOtherChanges = {"ObjectCreated:"sv, "ObjectLifecycle:"sv,
                                        "ObjectRestore:Completed"sv, "ObjectSynced:"sv};
  S3Event event;
  event.removes = has_any_prefix(name, kRemovals);
  event.changes = event.removes || has_any_prefix(name, kOtherChanges);
  event.name = std::move(name);
  return event;
}

Result<S3Event> read_record(const nlohmann::json& record) {
  if (!record.is_object()) return invalid_notification("a record is not an object");
  auto name = string_member(record, "eventName");
  if (!name) return invalid_notification("a record has no 'eventName'");
  S3Event event = classify_event(*std::move(name));
  const auto s3 = record.find("s3");
  if (s3 == record.end() || !s3->is_object()) return invalid_notification("a record has no 's3'");
  const auto bucket = s3->find("bucket");
  const auto object = s3->find("object");
  if (bucket != s3->end() && bucket->is_object()) {
    event.bucket = string_member(*bucket, "name").value_or("");
  }
  if (event.bucket.empty()) return invalid_notification("a record has no 's3.bucket.name'");
  std::string key;
  if (object != s3->end() && object->is_object()) {
    key = string_member(*object, "key").value_or("");
    event.etag = string_member(*object, "eTag").value_or("");
  }
  if (key.empty()) return invalid_notification("a record has no 's3.object.key'");
  GODWIT_TRY(event.keys, key_candidates(key, string_member(record, "eventSource").value_or("")));
  return event;
}

Result<S3Notification> read_records(const nlohmann::json& records) {
  if (!records.is_array()) return invalid_notification("'Records' is not an array");
  if (records.size() > kMaxS3Events) return invalid_notification("too many records");
  S3Notification notification;
  for (const nlohmann::json& record : records) {
    GODWIT_TRY(notification.events.emplace_back(), read_record(record));
  }
  return notification;
}

Result<nlohmann::json> read_json(std::string_view text) {
  // Deeper than any real notification. Protects against stack overflow.
  constexpr int kMaxDepth = 32;
  bool is_too_deep = false;
  const auto limit_depth = [&is_too_deep](int depth, nlohmann::json::parse_event_t,
                                          nlohmann::json&) {
    is_too_deep = is_too_deep || depth > kMaxDepth;
    return !is_too_deep;
  };
  nlohmann::json json = nlohmann::json::parse(text, limit_depth, false);
  if (is_too_deep || !json.is_object())
    return invalid_notification("the message is not a JSON object");
  return json;
}

/// Reads the events from `Records`, or else from MinIO's top-level fields, whose key is unencoded.
Result<S3Notification> read_message(const nlohmann::json& json) {
  if (const auto records = json.find("Records"); records != json.end()) {
    return read_records(*records);
  }
  if (string_member(json, "Event") == "s3:TestEvent") {
    return S3Notification{.kind = S3Message::test};
  }
  auto name = string_member(json, "EventName");
  const auto path = string_member(json, "Key");
  if (!name || !path) return invalid_notification("the message has no 'Records'");
  const std::size_t slash = path->find('/');
  if (slash == 0 || slash == std::string::npos || slash + 1 == path->size()) {
    return invalid_notification("'Key' is not BUCKET/KEY");
  }
  S3Notification notification;
  S3Event& event = notification.events.emplace_back(classify_event(*std::move(name)));
  event.bucket = path->substr(0, slash);
  event.keys = {path->substr(slash + 1)};
  return notification;
}

}  // namespace

Result<S3Notification> parse_s3_notification(std::string_view text) {
  GODWIT_TRY(const nlohmann::json json, read_json(text));
  const auto type = string_member(json, "Type");
  if (!type) return read_message(json);
  const std::string topic = string_member(json, "TopicArn").value_or("");
  if (*type == "SubscriptionConfirmation" || *type == "UnsubscribeConfirmation") {
    return S3Notification{.kind = S3Message::subscription,
                          .link = string_member(json, "SubscribeURL").value_or(""),
                          .topic = topic};
  }
  if (*type != "Notification")
    return invalid_notification(fmt::format("'{}' is not an SNS message type", *type));
  const auto message = string_member(json, "Message");
  if (!message) return invalid_notification("the SNS message has no 'Message'");
  GODWIT_TRY(const nlohmann::json inner, read_json(*message));
  GODWIT_TRY(S3Notification notification, read_message(inner));
  notification.topic = topic;
  return notification;
}

}  // namespace godwit::daemon
