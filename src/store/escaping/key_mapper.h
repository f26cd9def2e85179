#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "store/store.h"

namespace godwit::escaping {

/// Whether a backend can use a key as the name of an object.
enum class KeyFit : std::uint8_t {
  always,
  never,
  /// Only if the service takes keys verbatim, as AWS and Ceph do. MinIO treats keys as paths: it
  /// rejects "a//b", and stores "/a" as "a".
  if_verbatim,
  /// Unless the service normalizes paths. SeaweedFS turns a backslash into a slash, and "a/" into a
  /// directory without a body. In a bucket with object lock, MinIO keeps no versions of "a/", and
  /// refuses to delete that object.
  unless_normalized
};
/// Classifies a key. The result for a key must never change, or its object would be lost.
using KeyRule = std::function<KeyFit(std::string_view key)>;
/// Returns true if a bucket has object lock. The result must never change.
using LockTest = std::function<Task<bool>(const Context& context)>;

/// Maps keys to the names of their objects in a backend. Use only on the event loop thread.
class KeyMapper {
 public:
  KeyMapper(Store& backend, KeyRule rule, LockTest test_lock)
      : backend_(backend), rule_(std::move(rule)), test_lock_(std::move(test_lock)) {}

  /// Applies the rule, without I/O. An invalid key always fits, so that the backend rejects it.
  [[nodiscard]] KeyFit fit(std::string_view key) const;
  /// Returns `key` or its escaped name. The first key that depends on the service costs up to three
  /// requests. Errors: those of `Store::head`, except not_found.
  [[nodiscard]] Task<std::string> name_of(const Context& context, const std::string& key);
  /// Returns true if all keys in the deepest folder of `prefix` are escaped. The backend must not
  /// receive such a prefix. Errors: as for `name_of`.
  [[nodiscard]] Task<bool> is_folder_escaped(const Context& context, const std::string& prefix);

 private:
  /// How a service handles a key that is not a clean path.
  enum class OddPaths : std::uint8_t { kept, rejected, normalized };
  [[nodiscard]] Task<OddPaths> detect(const Context& context);

  Store& backend_;
  KeyRule rule_;
  LockTest test_lock_;  ///< may be null
  std::optional<OddPaths> odd_paths_;
  std::optional<bool> has_lock_;
};

}  // namespace godwit::escaping
