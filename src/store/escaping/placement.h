#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>

#include "store/escaping/key_mapper.h"

namespace godwit::escaping {

/// The limits on names that depend on the service or on its contents.
struct NameLimits {
  /// The length in bytes up to which every service accepts a key.
  std::size_t safe_length = std::numeric_limits<std::size_t>::max();
  /// Returns true if the service cannot hold "a" next to "a/b". May be null.
  std::function<bool()> paths_collide = {};
};

/// Remembers the folders of the objects that were deleted in the last hour, up to 100,000 folders.
/// SeaweedFS removes emptied folders later and by name, and then deletes an object that has taken
/// such a name meanwhile. May remember twice as much.
class EmptiedFolders {
 public:
  void add(const std::string& folder, MonoTime now);
  [[nodiscard]] bool contains(const std::string& folder, MonoTime now) const;

 private:
  std::unordered_set<std::size_t> recent_;  ///< hashes, added after `since_`
  std::unordered_set<std::size_t> older_;
  MonoTime since_ = {};
};

/// Finds and chooses the names of objects. A key to which the `NameLimits` apply has *two names*:
/// its object is under the key itself if that exists, and otherwise under the escaped name. An
/// object keeps its name until it is deleted, so each write remains one atomic step.
///
///   put a/b      stored as a/b
///   put a        the folder a/ is in the way, so stored as .godwit/escaped/61-
///   delete a/b
///   put a        still stored as .godwit/escaped/61-
///
/// Errors of all calls: those of `Store::head`, except not_found. Use only on the event loop
/// thread.
class Placement {
 public:
  Placement(Store& backend, KeyMapper& mapper, NameLimits limits)
      : backend_(backend), mapper_(mapper), limits_(std::move(limits)) {}

  /// The name for a write. While this value exists, no colliding key gets its own name.
  struct Place {
    std::string name;
    std::shared_ptr<void> claim = {};
  };

  [[nodiscard]] bool has_two_names(std::string_view key) const;
  /// Returns the name that the object of `key` has if it exists. Two names cost a HEAD.
  [[nodiscard]] Task<std::string> find(const Context& context, const std::string& key);
  /// Returns the name under which to write `key`. Two names cost concurrent HEADs of both, and of
  /// the paths that could collide. The first long key also costs a test write.
  [[nodiscard]] Task<Place> place(const Context& context, const std::string& key);
  /// Keeps new objects off the names of the folders of `name`. Call this before deleting `name`.
  void will_remove(const Context& context, const std::string& name);

 private:
  [[nodiscard]] bool paths_collide() const {
    return limits_.paths_collide && limits_.paths_collide();
  }
  [[nodiscard]] bool collides_with_claim(const std::string& key) const;
  [[nodiscard]] Task<bool> is_taken(const Context& context, const std::string& name);
  [[nodiscard]] Task<bool> accepts_long_names(const Context& context);

  Store& backend_;
  KeyMapper& mapper_;
  NameLimits limits_;
  std::multiset<std::string> claims_;  ///< the keys that are being written under their own names
  EmptiedFolders emptied_;
  std::optional<bool> accepts_long_names_;
};

}  // namespace godwit::escaping
