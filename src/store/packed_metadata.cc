#include "store/packed_metadata.h"

namespace godwit {

void pack(Packer& into, const Metadata& metadata) {
  for (const auto field : kMetadataTextFields) into.add(std::string_view(metadata.*field));
  into.add(metadata.user);
  into.add(metadata.tags);
}

Metadata unpack_metadata(Unpacker& from) {
  Metadata metadata;
  for (const auto field : kMetadataTextFields) metadata.*field = from.text();
  metadata.user = from.pairs();
  metadata.tags = from.pairs();
  return metadata;
}

}  // namespace godwit
