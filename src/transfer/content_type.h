#pragma once

#include <map>
#include <string>
#include <string_view>

#include "transfer/copy.h"

namespace godwit::transfer {

/// What browsers and other clients take the bytes for, by the extension of `name`: "text/html".
/// Empty for an extension that is not known.
[[nodiscard]] std::string_view content_type_of(std::string_view name);

/// The types of objects that are made of files, which tell none: that of the object which a copy
/// replaces, for somebody may have set it; else that of the extension.
/// Concurrency: engine executor.
class ContentTypes {
 public:
  explicit ContentTypes(const StorePair& stores);
  ContentTypes(ContentTypes&&) = delete;

  /// For the copier of these stores. Null where objects bring their types along.
  [[nodiscard]] const Annotate* annotate() const { return are_lacking_ ? &annotate_ : nullptr; }
  /// The copy of `key` that follows replaces the object `target_key`. Cost: a HEAD of that, where
  /// types are lacking.
  [[nodiscard]] asio::awaitable<void> keep(const Context& context, const std::string& key,
                                           const std::string& target_key);
  /// That copy has ended.
  void forget(const std::string& key) { kept_.erase(key); }

 private:
  Store& target_;
  bool are_lacking_;
  std::map<std::string, std::string> kept_;  // by the source's key
  Annotate annotate_;
};

}  // namespace godwit::transfer
