#include "replica/state/exposed_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "base/packing.h"
#include "replica/state/archive.h"

namespace godwit::replica {
namespace {

std::string safety_folder(std::uint64_t token) {
  return fmt::format("{}{:016x}/", ExposedKeys::kFolder, token);
}

}  // namespace

std::set<std::string> ExposedKeys::keys() const {
  std::set<std::string> all;
  for (const auto& [key, exposure] : keys_) all.insert(key);
  return all;
}

bool ExposedKeys::is_abandoned(const std::string& key, const catalog::Dot& write) const {
  const auto found = keys_.find(key);
  return found != keys_.end() && found->second.writes.contains(write);
}

bool ExposedKeys::can_change(const std::string& key, MonoTime now) const {
  const auto found = keys_.find(key);
  const auto can_arrive = [now](const auto& write) { return write.second >= now; };
  return found != keys_.end() && std::ranges::any_of(found->second.writes, can_arrive);
}

bool ExposedKeys::has_room(const std::string& key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return keys_.size() < kMaxKeys;
  return found->second.writes.size() < kMaxWritesPerKey;
}

void ExposedKeys::add(const std::string& key, const catalog::Dot& write, MonoTime window_end) {
  GODWIT_ASSERT(contains(key));
  MonoTime& latest = keys_.at(key).writes[write];
  latest = std::max(latest, window_end);
}

bool ExposedKeys::forget_before(const std::string& key, MonoTime time) {
  auto& writes = keys_.at(key).writes;
  std::erase_if(writes, [time](const auto& write) { return write.second < time; });
  return writes.empty();
}

std::optional<std::string> ExposedKeys::safety_key(const std::string& key,
                                                   const catalog::Dot& dot) const {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return std::nullopt;
  return copy_key(safety_folder(found->second.token), dot, key);
}

std::optional<ExposedKeys::Origin> ExposedKeys::origin_of(const ObjectInfo& safety_copy) {
  std::uint64_t token = 0;
  const std::string_view name = std::string_view(safety_copy.key).substr(kFolder.size());
  std::from_chars(name.data(), name.data() + name.size(), token, 16);
  const std::string folder = safety_folder(token);
  if (!safety_copy.key.starts_with(folder)) return std::nullopt;
  return Origin{original_key(safety_copy, folder), token};
}

bool ExposedKeys::uses(std::string_view safety_key) const {
  return std::ranges::any_of(keys_, [safety_key](const auto& entry) {
    return safety_key.starts_with(safety_folder(entry.second.token));
  });
}

std::string ExposedKeys::encode(const std::string& key) const {
  const Exposure& exposure = keys_.at(key);
  Packer row;
  row.add(exposure.token);
  row.add(std::uint64_t{exposure.writes.size()});
  for (const auto& [write, window_end] : exposure.writes) {
    row.add(write.replica);
    row.add(write.counter);
  }
  return row.take();
}

Result<void> ExposedKeys::decode(const std::string& key, std::string_view row,
                                 MonoTime window_end) {
  Unpacker fields(row);
  expose(key, fields.number());
  for (std::uint64_t left = fields.number(); left > 0 && !fields.is_broken(); --left) {
    const catalog::Dot write{.replica = fields.number(), .counter = fields.number()};
    add(key, write, window_end);
  }
  if (fields.is_complete()) return {};
  return fail(Code::corrupted, "the catalog's list of abandoned writes is damaged");
}

}  // namespace godwit::replica
