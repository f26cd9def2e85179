#include <cstdint>

#include "base/crc.h"
#include "replica/log/frame.h"
#include "support/must.h"

namespace {

using namespace godwit;

constexpr log::Place kPlace{{1, 2}, 3};

void append_little_endian(std::string& bytes, std::uint64_t value, int size) {
  for (int i = 0; i < size; ++i) bytes += static_cast<char>(value >> (8 * i));
}

/// The fuzzer cannot guess a checksum, so this puts a valid header before `message`.
std::string framed(std::uint64_t kind, std::string_view message) {
  std::string bytes = "GWLG";
  append_little_endian(bytes, log::kFormat, 2);
  append_little_endian(bytes, kind, 2);
  append_little_endian(bytes, kPlace.run.id, 8);
  append_little_endian(bytes, message.size(), 8);
  append_little_endian(bytes, crc32c(as_bytes(message)), 4);
  append_little_endian(bytes, crc32c(as_bytes(bytes)), 4);
  return bytes += message;
}

/// Checks that whatever is accepted survives a round trip.
void decode(std::string_view bytes) {
  const auto segments = log::decode_segments(bytes, kPlace);
  for (const log::StoredSegment& stored : segments.value_or(std::vector<log::StoredSegment>())) {
    std::string bodies;
    for (const log::InlineBody& body : stored.inline_bodies()) bodies += body.bytes;
    const std::string frame = log::encode_segment(stored.segment, bodies);
    must(log::decode_segments(frame, stored.place()).value().size() == 1);
  }
  if (const auto manifest = log::decode_manifest(bytes, kPlace))
    must(log::decode_manifest(log::encode_manifest(*manifest), kPlace).has_value());
  const std::size_t size = bytes.size();
  if (log::take_block(bytes, kPlace.run)) must(bytes.size() < size);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(data, data + size);
  if (const auto place = log::parse_place(text)) must(log::name_of(*place) == text);
  decode(text);
  for (const std::uint64_t kind : {1U, 2U, 3U}) decode(framed(kind, text));
  log::format::Segment first;
  *first.mutable_place() = log::to_message(kPlace);
  decode(log::encode_segment(first) + framed(1, text) + text);  // a file with appends
  return 0;
}
