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
  /// directory without a body.
  unless_normalized
};
/// Classifies a key. The result for a key must never change, or its object would be lost.
using KeyRule = std::function<KeyFit(std::string_view key)>;

/// Maps keys to the names of their objects in a backend. Use only on the event loop thread.
class KeyMapper {
 public:
  KeyMapper(Store& backend, KeyRule rule) : backend_(backend), rule_(std::move(rule)) {}

  /// Applies the rule, without I/O. An invalid key always fits, so that the backend rejects it.
  [[nodiscard]] KeyFit fit(std::string_view key) const;
  /// Returns `key` or its escaped name. The first key that depends on the service costs two HEAD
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
  std::optional<OddPaths> odd_paths_;
};

}  // namespace godwit::escaping
