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
  unless_normalized,
  /// Only while an object that another tool has written has that name. Such a name, as "a/../b", is
  /// unsafe to request until the service has listed it.
  if_present
};
/// Classifies a key. The result for a key must never change, or its object would be lost.
using KeyRule = std::function<KeyFit(std::string_view key)>;
/// Returns true if a bucket has object lock. The result must never change.
using LockTest = std::function<Task<bool>(const Context& context)>;
/// Returns the backend's first name that starts with the unsafe `prefix`, or "".
using NameSearch = std::function<Task<std::string>(const Context& context, std::string prefix)>;

/// The questions to a backend that a `KeyRule` can raise. Each function may be null.
struct BackendTests {
  LockTest has_lock = {};
  NameSearch first_name = {};
};

/// Maps keys to the names of their objects in a backend. Use only on the event loop thread.
class KeyMapper {
 public:
  KeyMapper(Store& backend, KeyRule rule, BackendTests tests)
      : backend_(backend), rule_(std::move(rule)), tests_(std::move(tests)) {}

  /// Applies the rule, without I/O. An invalid key always fits, so that the backend rejects it.
  [[nodiscard]] KeyFit fit(std::string_view key) const;
  /// Returns `key` or its escaped name. The first key that depends on the service costs up to three
  /// requests, and each `if_present` key a listing. Errors: those of `Store::head`, except
  /// not_found.
  [[nodiscard]] Task<std::string> name_of(const Context& context, const std::string& key);
  /// Returns true if all keys in the deepest folder of `prefix` are escaped. The backend must not
  /// receive such a prefix, unless `has_unsafe_names`. Errors: as for `name_of`.
  [[nodiscard]] Task<bool> is_folder_escaped(const Context& context, const std::string& prefix);
  /// Returns true if `prefix` is in an `if_present` folder, and starts a name in the backend.
  [[nodiscard]] Task<bool> has_unsafe_names(const Context& context, const std::string& prefix);

 private:
  /// How a service handles a key that is not a clean path.
  enum class OddPaths : std::uint8_t { kept, rejected, normalized };
  [[nodiscard]] Task<OddPaths> detect(const Context& context);
  [[nodiscard]] Task<std::string> first_name(const Context& context, const std::string& prefix);

  Store& backend_;
  KeyRule rule_;
  BackendTests tests_;
  std::optional<OddPaths> odd_paths_;
  std::optional<bool> has_lock_;
};

}  // namespace godwit::escaping
