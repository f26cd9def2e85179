#include "store/objects.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/text.h"

namespace godwit {

bool can_hold(const Store& store, std::string_view key) {
  const auto check_path = store.capabilities().check_path;
  return check_path == nullptr || !check_key(key) || check_path(key).has_value();
}

Task<std::optional<ObjectInfo>> head_if_exists(const Context& context, Store& store,
                                               const std::string& key) {
  if (!can_hold(store, key)) co_return std::nullopt;
  auto info = co_await store.head(context, key);
  if (info) co_return *std::move(info);
  if (info.error().code() == Code::not_found) co_return std::nullopt;
  co_return std::unexpected(std::move(info).error());
}

Task<void> remove_one(const Context& context, Store& store, const std::string& key,
                      const RemoveOptions& options) {
  const std::span<const std::string> keys(&key, 1);
  GODWIT_CO_TRY(auto removed, co_await store.remove(context, keys, options));
  co_return std::move(removed.front());
}

Task<void> remove_one(const Context& context, Store& store, const std::string& key) {
  static const RemoveOptions any;
  return remove_one(context, store, key, any);
}

ListEntry row_of(const ObjectInfo& info) {
  return {.key = info.key, .size = info.size, .etag = info.etag, .modified = info.modified};
}

std::string new_probe_key(World& world) {
  return fmt::format("{}probes/{:016x}", kOwnKeys, world.random());
}

bool is_reserved_metadata(std::string_view name) {
  constexpr std::string_view kStem = "godwit";
  return name.size() > kStem.size() && equals_ignoring_case(name.substr(0, kStem.size()), kStem) &&
         std::isalnum(static_cast<unsigned char>(name[kStem.size()])) == 0;
}

Result<void> check_user_key(std::string_view key) {
  GODWIT_CHECK(check_key(key));
  // Some services drop leading slashes, and treat a backslash as a slash.
  std::string path(key.substr(std::min(key.find_first_not_of("/\\"), key.size()), kOwnKeys.size()));
  std::ranges::replace(path, '\\', '/');
  if (path == kOwnKeys) {
    return fail(Code::invalid_argument, "keys under '.godwit/' are reserved for godwit");
  }
  return {};
}

}  // namespace godwit
