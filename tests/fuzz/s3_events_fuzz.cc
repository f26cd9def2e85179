#include <cstdint>

#include "daemon/changes/s3_events.h"
#include "support/must.h"

/// Checks that an accepted event message names a bucket and valid keys.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit::daemon;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto notification = parse_s3_notification(text);
  if (!notification) return 0;
  must(notification->events.size() <= kMaxS3Events);
  for (const S3Event& event : notification->events) {
    must(!event.bucket.empty());
    must(!event.keys.empty() && event.keys.size() <= 2);
    for (const std::string& key : event.keys) must(!key.empty());
  }
  return 0;
}
