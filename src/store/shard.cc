#include "store/shard.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/crc.hpp>

#include "store/objects.h"

namespace godwit {

std::uint32_t Shard::index_of(std::string_view key) const {
  if (is_whole()) return 0;
  boost::crc_32_type crc;
  crc.process_bytes(key.data(), std::min(key.find('/'), key.size()));
  return crc.checksum() % count;
}

std::string Shard::path() const { return is_whole() ? "" : fmt::format("/shards/{:02}", index); }

std::string_view internal_name(std::string_view key) {
  constexpr std::string_view kFolder = "shards/00/";
  if (!key.starts_with(kOwnKeys)) return {};
  key.remove_prefix(kOwnKeys.size());
  if (key.starts_with("shards/") && key.size() > kFolder.size()) key.remove_prefix(kFolder.size());
  return key;
}

}  // namespace godwit
