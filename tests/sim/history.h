#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "store/object.h"

namespace godwit::sim {

/// One version of an object, written to the source or externally to the target.
struct ObjectState {
  std::uint64_t number = 0;
  Bytes size = 0;
  WallTime modified{};
};

/// An object as read back from a store.
struct Found {
  std::string bytes;
  Metadata metadata;
  WallTime modified{};
  bool doubtful = false;  ///< the store reports possible damage from a power loss
  /// All empty objects compare equal, because `godwit sync` does not compare their metadata.
  bool operator==(const Found& other) const {
    return bytes == other.bytes && (bytes.empty() || metadata == other.metadata);
  }
};
using Contents = std::map<std::string, Found>;

/// Returns the body of a version. Bodies of 8 bytes or more are unique.
[[nodiscard]] std::string body_of(const ObjectState& version);
/// Returns metadata that identifies the version in two separate fields.
[[nodiscard]] Metadata metadata_of(const ObjectState& version);

/// Whether a store preserves the modification time of a copied object.
enum class Times : std::uint8_t { kept, ignored };

/// The ordered history of all objects, from which the oracles derive the allowed states.
class History {
 public:
  /// Creates a new, unique version of `key`.
  ObjectState make_version(const std::string& key, Bytes size, WallTime modified);
  /// Record that the source now holds `version`, or no longer holds the key.
  void source_has(const std::string& key, const ObjectState& version);
  void source_lost(const std::string& key);

  /// Returns the current logical time, for use as `since`.
  [[nodiscard]] std::uint64_t now() const { return moment_; }
  [[nodiscard]] bool source_had_all_along(const std::string& key, std::uint64_t since) const;
  [[nodiscard]] bool source_is_unchanged(const std::string& key, std::uint64_t since) const;
  [[nodiscard]] bool changed_since(std::uint64_t since) const { return last_change_ > since; }
  [[nodiscard]] const std::map<std::string, ObjectState>& source() const { return source_; }

  /// Tolerates damage that `godwit sync` cannot detect after a power loss in a store without fsync:
  /// an empty object that lost its metadata, and a wrong modification time if the source store
  /// keeps no modification times.
  void forgive() { forgiving_ = true; }
  /// Returns a violation if `found` matches no version of `key`. With `Times::kept`, the
  /// modification time must match too.
  [[nodiscard]] std::optional<std::string> judge(const std::string& key, const Found& found,
                                                 Times times = Times::ignored) const;
  /// Returns the version number recorded in `metadata`, if any.
  [[nodiscard]] static std::optional<std::uint64_t> claimed_version(const Metadata& metadata);

 private:
  std::uint64_t moment_ = 0;
  std::uint64_t last_change_ = 0;
  std::uint64_t last_version_ = 0;
  bool forgiving_ = false;
  std::map<std::string, ObjectState> source_;
  // By key: the logical time at which the source's object last changed, was created or was deleted.
  std::map<std::string, std::uint64_t> changed_;
  std::map<std::string, std::uint64_t> appeared_;
  std::map<std::string, std::uint64_t> lost_;
  std::map<std::string, std::map<std::uint64_t, ObjectState>> versions_;
};

/// Tracks the writes that the target acknowledged, across processes, to check their durability.
class Acknowledged {
 public:
  void put_done(const std::string& key, std::optional<std::uint64_t> version);
  void remove_begins(const std::string& key);
  /// Discards the record of a key after an external change to the target.
  void forget(const std::string& key);

  /// Returns the acknowledged objects that are missing from `target` or older than acknowledged.
  [[nodiscard]] std::vector<std::string> missing_in(const Contents& target) const;

 private:
  std::map<std::string, std::uint64_t> put_;  // version by key; 0 if unknown
};

/// Tracks uploaded parts, to detect parts that are resent unnecessarily.
class Parts {
 public:
  void next_run();
  void upload_begins(const std::string& id, const std::string& key, std::uint64_t version);
  void part_begins(const std::string& id);
  void part_failed(const std::string& id);
  void part_done(const std::string& id, std::uint32_t number);
  /// Records that an upload was completed or aborted, so its parts no longer count.
  void upload_ends(const std::string& id);
  /// Returns the objects for which more parts were resent than earlier runs had in flight at once.
  /// Parts in flight may be resent, because a part can arrive without being checkpointed.
  [[nodiscard]] std::vector<std::string> sent_too_often() const;

 private:
  struct Upload {
    std::string key;
    std::uint64_t version = 0;
    std::map<std::uint32_t, std::uint64_t> done_in_run;
    std::uint64_t in_flight = 0;
    std::uint64_t max_in_flight = 0;  // maximum during the current sync
  };
  struct Count {
    std::uint64_t sent_again = 0;
    std::uint64_t may_be = 0;
  };
  static std::string name_of(const Upload& upload);

  std::uint64_t run_ = 0;
  std::map<std::string, Upload> uploads_;
  std::map<std::string, Count> counts_;  // by object and version
};

}  // namespace godwit::sim
