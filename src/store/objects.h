#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/store.h"

/// Single objects of a store, as whoever replicates them needs them.
namespace godwit {

/// Keys of our own objects, which take no part in anything.
inline constexpr std::string_view kOwnKeys = ".godwit/";
/// A key that users may have. Failure: invalid_argument.
[[nodiscard]] Result<void> check_user_key(std::string_view key);
/// False for a key that other stores can hold, and this one never ("a/" in a directory). So there
/// is no such object in it.
[[nodiscard]] bool can_hold(const Store& store, std::string_view key);

/// What a store holds under a key; nothing where there is none. Failure: the store's, but
/// not_found.
[[nodiscard]] Task<std::optional<ObjectInfo>> look(const Context& context, Store& store,
                                                   const std::string& key);

/// Removes one object, if `options` allow it. An absent key is a success.
[[nodiscard]] Task<void> remove_one(const Context& context, Store& store, const std::string& key,
                                    const RemoveOptions& options);
/// Whatever is there.
[[nodiscard]] Task<void> remove_one(const Context& context, Store& store, const std::string& key);

/// What a listing would say of it.
[[nodiscard]] ListEntry row_of(const ObjectInfo& info);

}  // namespace godwit
