#pragma once

#include <string>
#include <string_view>

#include "store/objects.h"
#include "store/shard.h"
#include "world/bulkhead.h"

namespace godwit {

/// Returns true for the objects that health checks use: the probes, and the objects directly below
/// `.godwit/`, such as the marker. Calls for these keys never queue behind other calls.
[[nodiscard]] inline bool is_health_check_key(std::string_view key) {
  const std::string_view name = internal_name(key);
  return !name.empty() && (name.starts_with("probes/") || !name.contains('/'));
}

/// Describes a job that reads the object `key`.
[[nodiscard]] inline BlockingCall reading_of(const std::string& key) {
  return {.traffic = is_health_check_key(key) ? Traffic::health_checks : Traffic::reads,
          .names = {key}};
}

/// Describes a job that replaces or deletes the object `key`, and syncs up to `size` bytes.
[[nodiscard]] inline BlockingCall change_of(const std::string& key, Bytes size = 0) {
  // A late segment of the log makes a store unhealthy, so it must not queue behind the bodies.
  const bool shows_health = is_health_check_key(key) || internal_name(key).starts_with("log/");
  return {.traffic = shows_health ? Traffic::health_checks : Traffic::writes,
          .names = {key},
          .if_abandoned = Outcome::unknown,
          .size = size};
}

/// Describes a job that changes an upload. The name is not UTF-8, so no key has the same name.
[[nodiscard]] inline BlockingCall change_of_upload(const UploadId& upload, Bytes size = 0) {
  return change_of("\xff" + upload.id, size);
}

}  // namespace godwit
