#pragma once

#include <memory>
#include <string>
#include <vector>

#include "godwit/store.h"
#include "store/store.h"

namespace godwit::node {

/// The attributes of one version of an object in a CustomStore.
struct BodyRecord {
  std::string md5;
  WallTime modified{};
  Metadata metadata = {};
};
/// `CustomStore::Entry::attributes` has one record. An ItemStore also keeps the previous record.
[[nodiscard]] std::string encode_body_records(const std::vector<BodyRecord>& records);
/// Returns an empty list if `text` is malformed.
[[nodiscard]] std::vector<BodyRecord> decode_body_records(const std::string& text);

/// Adapts an application's CustomStore to the Store interface.
/// Thread safety: as for Store. Each call of the application's code runs on its own thread, which
/// is abandoned if that code hangs.
[[nodiscard]] std::unique_ptr<Store> make_custom_objects(World& world,
                                                         std::shared_ptr<CustomStore> store);

}  // namespace godwit::node
