#include "store/coding/key_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "base/checksum.h"
#include "world/disk.h"

namespace godwit::coding {
namespace {

constexpr Bytes kLargestFile = kMiB;

Result<MasterKey> parse_key(const std::string& line) {
  std::istringstream words(line);
  std::string id;
  std::string base64;
  std::string more;
  words >> id >> base64 >> more;
  GODWIT_CHECK(check_key_id(id));
  const auto bytes = from_base64(base64);
  if (!bytes || bytes->size() != kKeySize || !more.empty()) {
    return fail(Error(Code::invalid_argument, fmt::format("key '{}' is not 32 bytes in Base64", id))
                    .with_hint("`godwit key create --encryption` prints a valid line"));
  }
  MasterKey key;
  key.id = id;
  std::ranges::copy(as_bytes(*bytes), key.bytes.begin());
  return key;
}

Result<std::string> path_of(World& world, const std::string& file, bool& guarded) {
  if (file.starts_with('/')) return file;
  const auto directory = world.environment("CREDENTIALS_DIRECTORY");
  guarded = directory && directory->starts_with('/');
  if (guarded) return *directory + "/" + file;
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not an absolute path", file))
                  .with_hint("a relative path needs $CREDENTIALS_DIRECTORY, which is not set"));
}

}  // namespace

Result<void> check_key_id(std::string_view id) {
  const bool right =
      !id.empty() && id.size() <= kMaxKeyIdLength && std::ranges::all_of(id, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
      });
  if (right) return {};
  // Omit the invalid ID from the error message, because the text may be a misplaced secret key.
  return fail(Error(Code::invalid_argument, "a key id is missing or invalid")
                  .with_hint("use 1 to 32 characters from a-z, 0-9, '-', '_' and '.'"));
}

Result<KeyRing> KeyRing::parse(std::string_view text, const std::string& file) {
  KeyRing ring;
  ring.file_ = file;
  std::istringstream lines{std::string(text)};
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    const std::string at = fmt::format("{}:{}", file, ++number);
    line.resize(std::min(line.find('#'), line.size()));
    if (line.find_first_not_of(" \t\r") == std::string::npos) continue;
    auto key = parse_key(line);
    if (!key) return fail(std::move(key).error().with_context(at));
    if (std::ranges::find(ring.keys_, key->id, &MasterKey::id) != ring.keys_.end()) {
      return fail(
          Error(Code::invalid_argument, fmt::format("{}: key '{}' is defined twice", at, key->id))
              .with_hint("give the new key a different id"));
    }
    ring.keys_.push_back(*key);
  }
  if (!ring.keys_.empty()) return ring;
  return fail(Error(Code::invalid_argument, file + " has no key")
                  .with_hint("add the line that `godwit key create --encryption` prints"));
}

Result<const MasterKey*> KeyRing::find(const std::string& id) const {
  const auto found = std::ranges::find(keys_, id, &MasterKey::id);
  if (found != keys_.end()) return &*found;
  return fail(
      Error(Code::permission_denied,
            fmt::format("the object is encrypted with key '{}', which is not in {}", id, file_))
          .with_hint("add that key to the file, below the first key"));
}

Result<KeyRing> load_keys(World& world, const std::string& file) {
  bool guarded = false;
  GODWIT_TRY(const std::string path, path_of(world, file, guarded));
  const auto read = guarded ? read_file_if_there : read_secret_if_there;
  GODWIT_TRY(const auto text, read(world.disk(), path, kLargestFile));
  if (!text) {
    return fail(
        Error(Code::invalid_argument, path + " does not exist")
            .with_hint(
                "create the file with `godwit key create --encryption > FILE` and keep a backup"));
  }
  return KeyRing::parse(*text, path);
}

std::string new_key_line(World& world, const std::string& id) {
  KeyBytes bytes{};
  world.fill_secure_random(bytes);
  return fmt::format("{} {}", id, to_base64(bytes));
}

}  // namespace godwit::coding
