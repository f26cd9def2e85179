#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/coding/encryption.h"
#include "world/world.h"

namespace godwit::coding {

/// The master keys from one key file.
class KeyRing {
 public:
  /// Parses lines of the form "ID BASE64-OF-32-BYTES", ignoring blank lines and '#' comments.
  /// `file` is used in error messages, which never include key material.
  /// Errors: invalid_argument for a malformed key or duplicate ID (with the line), or for no keys.
  [[nodiscard]] static Result<KeyRing> parse(std::string_view text, const std::string& file);

  /// Returns the file's first key, which encrypts new objects.
  [[nodiscard]] const MasterKey& active_key() const { return keys_.front(); }
  /// Looks up a key by ID. Errors: permission_denied, naming the ID and the file.
  [[nodiscard]] Result<const MasterKey*> find(const std::string& id) const;

 private:
  std::string file_;
  std::vector<MasterKey> keys_;
};

/// Loads a key file, which must not be accessible to other users. A relative name refers to
/// $CREDENTIALS_DIRECTORY, which systemd protects, so its mode is not checked. Blocks.
/// Errors: invalid_argument if the file is missing, too widely accessible or malformed.
[[nodiscard]] Result<KeyRing> load_keys(World& world, const std::string& file);

/// Checks that `id` has 1 to 32 characters from a-z, 0-9, '-', '_' and '.'.
/// Errors: invalid_argument.
[[nodiscard]] Result<void> check_key_id(std::string_view id);
/// Generates a random key and returns its line for a key file.
[[nodiscard]] std::string new_key_line(World& world, const std::string& id);

}  // namespace godwit::coding
