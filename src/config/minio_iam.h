#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "objects/protocol/config.h"

namespace godwit::config {

/// A user or a service account of MinIO, as an access key.
struct MinioKey {
  objects::AccessKey key;                  ///< has rights that cover its imported policy
  bool is_usable = true;                   ///< false if the key must not or cannot be created
  std::vector<std::string> warnings = {};  ///< one line for each difference from MinIO
};

/// Translates the ZIP file of `mc admin cluster iam export`. Does no I/O. The export does not tell
/// the root user from a former or an external user, so the caller names `root_user`, if known.
/// Errors: invalid_argument if the file is damaged or is no such export.
[[nodiscard]] Result<std::vector<MinioKey>> parse_minio_export(std::string_view zip,
                                                               const std::string& root_user = "");

}  // namespace godwit::config
