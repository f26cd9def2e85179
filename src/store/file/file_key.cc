#include "store/file/file_key.h"

#include <algorithm>
#include <array>

#include "store/escaping/escaped_name.h"
#include "store/file/file_name.h"
#include "store/shard.h"
#include "store/store.h"

namespace godwit::file {
namespace {

constexpr std::size_t kMaxComponentLength = 255;

std::unexpected<Error> refused(std::string_view why) {
  return fail(Code::invalid_argument, "the key is not a valid file path: " + std::string(why));
}

/// The names under `.godwit/` that a group may write: its marker, the claim of the node that serves
/// it, the reserve of its log, and its folders. "versions" and "system" are only listed, to
/// recognize a store in the old format (replica/log/old_format.h).
constexpr std::array<std::string_view, 3> kGroupFiles{"group", "candidate", "reserve"};
constexpr std::array<std::string_view, 7> kGroupFolders{
    "probes", "shards", "log", "checkpoints", "bodies", "versions", "system"};

/// Returns true if `key` is reserved for the file store's internal files.
bool is_reserved(std::string_view key) {
  if (!key.starts_with(kOwnDirectory)) return false;
  const std::string_view rest = key.substr(kOwnDirectory.size());
  if (!rest.starts_with('/')) return rest.empty();
  const std::string_view name = rest.substr(1, rest.find('/', 1) - 1);
  return std::ranges::count(kGroupFiles, rest.substr(1)) == 0 &&
         std::ranges::count(kGroupFolders, name) == 0;
}

bool is_in_escaped_folder(std::string_view key) {
  return escaping::is_escaped_name(std::string(key) + "/");
}

}  // namespace

bool may_be_link(std::string_view key) {
  const auto spelled = escaping::parse_escaped_name(key);
  const std::string_view name = internal_name(spelled ? std::string_view(spelled->text) : key);
  return name.starts_with("bodies/");
}

bool is_user_file(std::string_view key) {
  const auto spelled = escaping::parse_escaped_name(key);
  return internal_name(spelled ? spelled->text : key).empty();
}

SpaceUse space_use_of_file(std::string_view key) {
  const auto spelled = escaping::parse_escaped_name(key);
  return space_use_of(spelled ? spelled->text : key);
}

Result<void> check_key(std::string_view key) {
  GODWIT_CHECK(godwit::check_key(key));
  if (key.size() > kLongestKey) return refused("the path exceeds 1024 bytes");
  const std::string path = name_of_key(key);
  if (path != key && key_of_name(path) != key)
    return refused("its characters from U+EF80 to U+EFFF spell the name of another key");
  for (std::string_view rest = path;;) {
    const std::size_t slash = rest.find('/');
    const std::string_view element = rest.substr(0, slash);
    if (element.empty()) return refused("a path component is empty");
    if (element == "." || element == "..") return refused("'.' and '..' are not allowed");
    if (element.size() > kMaxComponentLength) return refused("a component exceeds 255 bytes");
    if (element.starts_with(kStagingPrefix)) return refused("the name is that of a staging file");
    if (slash == std::string_view::npos) break;
    rest.remove_prefix(slash + 1);
  }
  if (is_reserved(key) && !is_in_escaped_folder(key)) return refused(".godwit/ is reserved");
  return {};
}

}  // namespace godwit::file
