#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "store/spec.h"
#include "store/store.h"

namespace godwit {

/// Opens a store of one scheme without any I/O. An unreachable store fails on its first call.
using StoreOpener = std::function<Result<std::unique_ptr<Store>>(World&, const StoreSpec&)>;

/// Describes a store type. docs/reference/stores.md is generated from the texts, which are
/// Markdown.
struct SchemeInfo {
  std::string scheme;
  std::string url;          ///< URL syntax, such as "s3://BUCKET/PREFIX"
  std::string description;  ///< one sentence
  std::vector<OptionInfo> options;
  std::string notes;  ///< further remarks for users, in full sentences
  StoreOpener open;
};

/// The store types available to a program. Each type is registered explicitly with `add`.
class StoreRegistry {
 public:
  void add(SchemeInfo info);
  [[nodiscard]] const std::vector<SchemeInfo>& schemes() const { return schemes_; }
  /// Opens a store.
  /// Errors: invalid_argument for an unknown scheme or option, with the closest valid name.
  [[nodiscard]] Result<std::unique_ptr<Store>> open(World& world, const StoreSpec& spec) const;

 private:
  std::vector<SchemeInfo> schemes_;
};

}  // namespace godwit
