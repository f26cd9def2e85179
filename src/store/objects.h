#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/store.h"

/// Single-object helpers for the replication code.
namespace godwit {

/// Key prefix of godwit's internal objects, which are not treated as user data.
inline constexpr std::string_view kOwnKeys = ".godwit/";
/// Key prefix of the parts of clients' multipart uploads (replica/format/upload_state.h).
inline constexpr std::string_view kPartKeys = ".godwit/parts/";
/// Checks that `key` is valid and not reserved for godwit. Errors: invalid_argument.
[[nodiscard]] Result<void> check_user_key(std::string_view key);
/// Returns true if the user metadata name is reserved for godwit. Ignores case and punctuation,
/// which some services rewrite: Ceph stores "godwit_coding" as "godwit-coding".
[[nodiscard]] bool is_reserved_metadata(std::string_view name);
/// Returns a random key for a temporary object that tests a store.
[[nodiscard]] std::string new_probe_key(World& world);
/// Returns false if this store can never hold `key`, such as "a/" in a file system store.
[[nodiscard]] bool can_hold(const Store& store, std::string_view key);

/// Like `Store::head`, but returns nullopt instead of not_found.
[[nodiscard]] Task<std::optional<ObjectInfo>> head_if_exists(const Context& context, Store& store,
                                                             const std::string& key);

/// Deletes one object, subject to `options`. Succeeds if the key is absent.
[[nodiscard]] Task<void> remove_one(const Context& context, Store& store, const std::string& key,
                                    const RemoveOptions& options);
/// Deletes one object unconditionally.
[[nodiscard]] Task<void> remove_one(const Context& context, Store& store, const std::string& key);

/// Converts object info to a listing entry.
[[nodiscard]] ListEntry row_of(const ObjectInfo& info);

}  // namespace godwit
