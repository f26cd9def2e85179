#include <cstdint>

#include "base/crc.h"
#include "base/described.h"
#include "replica/format/cut_record.h"
#include "support/must.h"

namespace {

using namespace godwit;
using replica::CutRecord;
using replica::HeldChange;

/// Checks that an accepted change survives a round trip.
void read_change(std::string_view text) {
  const auto change = HeldChange::decode(text);
  if (!change) return;
  const auto again = HeldChange::decode(change->encode());
  must(again && again->encode() == change->encode());
}

/// Checks that an accepted record and its changes survive a round trip.
void read_record(std::string_view text) {
  const auto record = CutRecord::decode(text);
  if (!record) return;
  const auto again = CutRecord::decode(record->encode());
  must(again && again->encode() == record->encode());
  for (const std::string& change : record->changes) read_change(change);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(data, data + size);
  read_change(text);
  read_record(text);
  // The fuzzer cannot guess a checksum, so also treat the input as the fields of a record.
  read_record(pack(text, crc32c(as_bytes(text))));
  return 0;
}
