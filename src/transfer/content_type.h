#pragma once

#include <map>
#include <string>
#include <string_view>

#include "transfer/copy.h"

namespace godwit::transfer {

/// Returns the media type for the extension of `name`, such as "text/html", or "" if unknown.
[[nodiscard]] std::string_view content_type_of(std::string_view name);

/// Chooses content types when uploading files, which have none. Keeps the type of the object being
/// replaced, which may have been set manually, and otherwise uses the file's extension.
/// Use only on the event loop thread.
class ContentTypes {
 public:
  explicit ContentTypes(const StorePair& stores);
  ContentTypes(ContentTypes&&) = delete;

  /// Returns a callback that sets each copy's content type, or null if the source has such types.
  [[nodiscard]] const Annotate* annotate() const { return are_lacking_ ? &annotate_ : nullptr; }
  /// Call before copying `key` over the existing `target_key`, to remember the existing object's
  /// type. Costs a HEAD if the source has no content types.
  [[nodiscard]] asio::awaitable<void> keep(const Context& context, const std::string& key,
                                           const std::string& target_key);
  /// Drops the content type remembered for `key`. Call after the copy of `key` has ended.
  void forget(const std::string& key) { kept_.erase(key); }

 private:
  Store& target_;
  bool are_lacking_;
  std::map<std::string, std::string> kept_;  // by source key
  Annotate annotate_;
};

}  // namespace godwit::transfer
