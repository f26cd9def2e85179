#include "replication/versioned.h"

#include <utility>

#include "store/etag.h"

namespace godwit::replication {
namespace {

/// Of epoch 0: a copy of what others had written, which is as old as that.
std::optional<Version> carried(const ObjectInfo& info) {
  const auto found = info.metadata.user.find(kVersionMetadata);
  if (found == info.metadata.user.end()) return std::nullopt;
  auto version = Version::parse(found->second);
  if (version) return *std::move(version);
  return std::nullopt;
}

}  // namespace

Version version_of(const ObjectInfo& info) {
  return carried(info).value_or(derived_version(info.modified));
}

bool carries_version(const ObjectInfo& info) { return version_of(info).epoch > 0; }

Duration delay_of(const ObjectInfo& info) { return info.modified - version_of(info).time.wall(); }

Metadata with_version(Metadata metadata, const Version& version) {
  metadata.user[kVersionMetadata] = version.to_text();
  return metadata;
}

void mark_copy(const ObjectInfo& source, const std::optional<Version>& as, Metadata& copy) {
  if (carries_version(source) && (!as || version_of(source) >= *as)) return;
  // Of a doubtful object neither token nor time proves anything.
  const bool proves = !is_doubtful(source.etag);
  if (as || proves) copy.user[kVersionMetadata] = as.value_or(version_of(source)).to_text();
  copy.user.erase(kSourceMetadata);
  if (proves) copy.user[kSourceMetadata] = source.etag;
}

std::string source_of(const ObjectInfo& copy) {
  const auto found = copy.metadata.user.find(kSourceMetadata);
  return found == copy.metadata.user.end() ? "" : found->second;
}

bool is_one_state(const std::optional<ObjectInfo>& before, const std::optional<ObjectInfo>& now) {
  if (!before || !now) return before.has_value() == now.has_value();
  return before->etag == now->etag && version_of(*before) == version_of(*now);
}

bool is_of_others(const ObjectInfo& info) {
  return !carries_version(info) && source_of(info).empty();
}

Error changed_meanwhile(const Store& store, const std::string& key) {
  return Error(Code::unavailable, "the object changed meanwhile")
      .at(location_of(store, "head", key));
}

}  // namespace godwit::replication
