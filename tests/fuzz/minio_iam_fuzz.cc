#include <cstdint>

#include "config/minio_iam.h"
#include "support/must.h"

/// Checks that MinIO's IAM export is translated, or rejected as invalid. No usable key lacks its
/// secret.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  const auto keys = config::parse_minio_export({reinterpret_cast<const char*>(data), size});
  if (!keys) {
    must(keys.error().code() == Code::invalid_argument);
    return 0;
  }
  for (const config::MinioKey& each : *keys) must(!each.is_usable || !each.key.secret.empty());
  return 0;
}
