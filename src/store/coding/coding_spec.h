#pragma once

#include <optional>
#include <string>
#include <vector>

#include "store/coding/frames.h"
#include "store/spec.h"

namespace godwit::coding {

/// The compression and encryption settings of a store.
struct CodingSpec {
  Compression compression = Compression::none;
  int level = 0;               ///< compression level; 0 selects `default_level`
  Bytes min_size = 4 * kKiB;   ///< smaller bodies are not compressed
  std::string key_file;        ///< empty disables encryption
  bool accepts_plain = false;  ///< with a key file: objects that are not encrypted are readable
  /// Binds each new ciphertext to its key, and rejects those of other keys. Only a group sets this,
  /// because the copy tool's keys depend on the folder that its URL names.
  bool binds_keys = false;

  /// Returns true if new bodies are compressed or encrypted.
  [[nodiscard]] bool changes() const {
    return compression != Compression::none || !key_file.empty();
  }
};

[[nodiscard]] int default_level(Compression compression);

/// Returns the encoding options, which all store types accept (see docs/reference/stores.md).
[[nodiscard]] const std::vector<OptionInfo>& coding_options();

/// Removes the compression and encryption options from `spec` and returns them, or nullopt if there
/// are none (the store then reads and writes raw bytes). Errors: invalid_argument.
[[nodiscard]] Result<std::optional<CodingSpec>> take_coding(StoreSpec& spec);

}  // namespace godwit::coding
