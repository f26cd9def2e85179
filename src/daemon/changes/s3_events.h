#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

// Parses S3 bucket event notifications, which are untrusted input. Does no I/O.
namespace godwit::daemon {

/// Maximum size of a webhook body, well above the 256 KiB that Amazon SNS can send.
inline constexpr Bytes kMaxNotificationBytes = kMiB;

/// One event about an object.
struct S3Event {
  std::string name;      ///< as sent, such as "ObjectCreated:Put"
  bool changes = false;  ///< the object was created, deleted, restored or expired
  bool removes = false;  ///< the object was deleted or expired
  std::string bucket;
  /// The decoded key, plus the raw key if the sender may not have encoded it.
  std::vector<std::string> keys;
  std::string etag;  ///< empty if not sent; for a deletion, the deleted object's ETag
};

enum class S3Message : std::uint8_t {
  events,
  test,         ///< a connectivity test
  subscription  ///< an SNS subscribe or unsubscribe confirmation; see `link`
};

/// One webhook message.
struct S3Notification {
  S3Message kind = S3Message::events;
  std::vector<S3Event> events;
  std::string link;   ///< URL that confirms a subscription
  std::string topic;  ///< SNS topic ARN
};

/// Maximum number of events per message.
inline constexpr std::size_t kMaxS3Events = 10'000;

/// Parses a message from AWS (direct or wrapped by SNS), MinIO or Ceph RGW.
/// Errors: invalid_argument for any other format, naming the missing field.
[[nodiscard]] Result<S3Notification> parse_s3_notification(std::string_view text);

}  // namespace godwit::daemon
