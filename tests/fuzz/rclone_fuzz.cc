#include <cstdint>

#include "cli/config.h"
#include "support/must.h"

/// Checks that rclone remotes are parsed, or rejected with the file name.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto remotes = cli::parse_rclone(text, "rclone.conf");
  if (!remotes) {
    must(remotes.error().to_string().find("rclone.conf") != std::string::npos);
  } else {
    for (const auto& [name, spec] : *remotes) {
      must(!spec || spec->scheme == "s3" || spec->scheme == "file");
    }
  }
  return 0;
}
