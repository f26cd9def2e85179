#pragma once

#include <optional>
#include <string>

#include "group/interface/outbox.h"
#include "replica/format/versioning.h"

/// The record that precedes a write with subscribers, and the rules that turn the record into a
/// notice. See primary_outbox.h. All functions are pure.
namespace godwit::primary {

/// A version or a delete marker, as a listing shows it.
struct SeenVersion {
  std::string label;
  Bytes size = 0;
  std::string etag = {};

  [[nodiscard]] std::string id() const { return replica::Label::parse(label).id; }
};

/// The committed state of a key, or of one of its versions, as a primary has seen it.
struct Observation {
  std::optional<SeenVersion> version = {};
  std::uint32_t epoch = 0;       ///< of that primary
  std::uint32_t changed_in = 0;  ///< the epoch of the last put or delete; 0 if none is known

  [[nodiscard]] std::string id() const { return version ? version->id() : ""; }
};

/// States that a write of `key` may follow. A record is never changed.
struct OutboxRecord {
  std::string key;
  std::string subscription = {};
  WallTime time{};
  Observation before = {};
  std::optional<SeenVersion> doomed = {};  ///< the version that a DeleteVersion names

  [[nodiscard]] std::uint32_t epoch() const { return before.epoch; }
  /// Returns the change that `after` proves, if any. `after` is a later observation of `doomed`, or
  /// else the next observation of the key.
  [[nodiscard]] std::optional<group::Notice> notice(const Observation& after) const;
};

}  // namespace godwit::primary
