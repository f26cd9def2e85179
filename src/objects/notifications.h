#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "group/interface/outbox.h"
#include "objects/bucket.h"

/// Event notifications (decision 72). Source: docs.aws.amazon.com, "Amazon S3 Event Notifications".
namespace godwit::objects {

/// The request that causes a write.
struct EventOrigin {
  std::string method = "Put";  ///< completes the event name "ObjectCreated:"
  std::string principal = "godwit";
  std::string address = {};
  std::string request_id = {};
};

struct NotificationRule {
  std::string id;
  std::string webhook;
  std::vector<std::string> events = {};  ///< such as "s3:ObjectCreated:*"
  std::string prefix = {};
  std::string suffix = {};
};

/// The notification rules of a bucket. All functions are pure.
struct Notifications {
  std::string bucket;
  std::vector<NotificationRule> rules = {};

  /// Errors: MalformedXML; InvalidArgument, also for an unsupported event.
  [[nodiscard]] static S3Result<Notifications> parse(std::string_view xml,
                                                     const std::string& bucket_name);
  /// Returns WriteParams::subscriptions for a write of the S3 key `key`.
  [[nodiscard]] std::string subscriptions(const std::string& key, const EventOrigin& origin) const;
};

/// Returns S3's JSON message for `notice`, or "" if no rule wants its kind of event.
/// Errors: corrupted.
[[nodiscard]] Result<std::string> event_message(const group::Notice& notice,
                                                const std::string& region);

/// Returns true for 1 to 64 letters, digits, hyphens and underscores.
[[nodiscard]] bool is_webhook_name(std::string_view name);

[[nodiscard]] S3Result<std::string> normalize_notifications(std::string_view xml,
                                                            const std::string& bucket);
inline constexpr BucketSetting kNotificationSetting{.field = "notification",
                                                    .missing = {404, "NoSuchConfiguration"},
                                                    .normalize = normalize_notifications};

}  // namespace godwit::objects
