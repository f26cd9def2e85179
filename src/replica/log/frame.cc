#include "replica/log/frame.h"

#include <fmt/core.h>
#include <zstd.h>

#include <algorithm>

#include "base/assert.h"
#include "base/crc.h"

namespace godwit::log {
namespace {

constexpr std::string_view kMagic = "GWLG";

enum class FrameKind : std::uint8_t { segment = 1, manifest = 2, block = 3 };

struct Frame {
  std::string_view message;
  std::string_view inline_bodies;
};

/// A little-endian integer in a frame's header.
struct HeaderField {
  std::size_t offset;
  std::size_t size;

  void write(std::string& header, std::uint64_t value) const {
    for (std::size_t i = 0; i < size; ++i) header[offset + i] = static_cast<char>(value >> (8 * i));
  }
  [[nodiscard]] std::uint64_t read(std::string_view header) const {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < size; ++i)
      value |= std::uint64_t{static_cast<unsigned char>(header[offset + i])} << (8 * i);
    return value;
  }
};

constexpr HeaderField kFormatField{4, 2};
constexpr HeaderField kKindField{6, 2};
constexpr HeaderField kRunField{8, 8};
constexpr HeaderField kMessageSizeField{16, 4};
constexpr HeaderField kBodiesSizeField{20, 4};
constexpr HeaderField kMessageCrcField{24, 4};
constexpr HeaderField kHeaderCrcField{28, 4};

std::uint32_t header_crc(std::string_view header) {
  return crc32c(as_bytes(header.substr(0, kHeaderCrcField.offset)));
}

std::unexpected<Error> damaged(std::string_view why) {
  return fail(Code::corrupted, fmt::format("the log is damaged: {}", why));
}

std::string encode_frame(FrameKind kind, const RunId& run, const Frame& frame) {
  GODWIT_ASSERT(frame.message.size() <= kMaxMessageSize);
  GODWIT_ASSERT(frame.inline_bodies.size() <= kMaxSegmentContent);
  std::string bytes(kMagic);
  bytes.reserve(kFrameHeaderSize + frame.message.size() + frame.inline_bodies.size());
  bytes.resize(kFrameHeaderSize);
  kFormatField.write(bytes, kFormat);
  kKindField.write(bytes, std::to_underlying(kind));
  kRunField.write(bytes, run.id);
  kMessageSizeField.write(bytes, frame.message.size());
  kBodiesSizeField.write(bytes, frame.inline_bodies.size());
  kMessageCrcField.write(bytes, crc32c(as_bytes(frame.message)));
  kHeaderCrcField.write(bytes, header_crc(bytes));
  bytes += frame.message;
  bytes += frame.inline_bodies;
  return bytes;
}

Result<Frame> take_frame(std::string_view& bytes, FrameKind kind, const RunId& run) {
  if (bytes.size() < kFrameHeaderSize || !bytes.starts_with(kMagic) ||
      kHeaderCrcField.read(bytes) != header_crc(bytes))
    return damaged("a frame has no valid header");
  if (const std::uint64_t format = kFormatField.read(bytes); format != kFormat) {
    return fail(
        Error(Code::unsupported, fmt::format("the log has format {}, but this release reads "
                                             "only format {}",
                                             format, kFormat))
            .with_hint("use the release that has written the store"));
  }
  if (kKindField.read(bytes) != std::to_underlying(kind) || kRunField.read(bytes) != run.id)
    return damaged("a frame belongs to another object");
  const std::size_t message_size = kMessageSizeField.read(bytes);
  const std::size_t bodies_size = kBodiesSizeField.read(bytes);
  const std::string_view content = bytes.substr(kFrameHeaderSize);
  if (message_size > kMaxMessageSize || message_size + bodies_size > content.size())
    return damaged("a frame is truncated");
  const Frame frame{content.substr(0, message_size), content.substr(message_size, bodies_size)};
  if (kMessageCrcField.read(bytes) != crc32c(as_bytes(frame.message)))
    return damaged("a frame does not match its checksum");
  bytes = content.substr(message_size + bodies_size);
  return frame;
}

template <class Message>
Result<Message> parse(std::string_view bytes) {
  Message message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return damaged("a frame has an invalid message");
  return message;
}

/// Decodes the segment at the start of `bytes`.
Result<StoredSegment> first_segment(const std::string_view bytes, const RunId& run) {
  std::string_view rest = bytes;
  GODWIT_TRY(const Frame frame, take_frame(rest, FrameKind::segment, run));
  GODWIT_TRY(format::Segment segment, parse<format::Segment>(frame.message));
  const Place place = from_message(segment.place());
  if (place.run != run) return damaged("a segment belongs to another run");
  if (segment.last_durable() >= place.number) return damaged("a segment follows itself");
  Bytes left = frame.inline_bodies.size();
  for (const format::InlineBody& body : segment.inline_bodies()) {
    if (body.size() > left) return damaged("a segment lacks an inline body");
    left -= body.size();
  }
  if (left != 0) return damaged("a segment has surplus bytes");
  return StoredSegment{std::move(segment), bytes.substr(0, bytes.size() - rest.size())};
}

std::string_view inline_bytes_of(const StoredSegment& stored) {
  return stored.frame.substr(kFrameHeaderSize + kMessageSizeField.read(stored.frame));
}

}  // namespace

std::vector<InlineBody> StoredSegment::inline_bodies() const {
  std::vector<InlineBody> bodies;
  std::string_view rest = inline_bytes_of(*this);
  for (const format::InlineBody& body : segment.inline_bodies()) {
    bodies.push_back({body.id(), rest.substr(0, body.size())});
    rest.remove_prefix(body.size());
  }
  return bodies;
}

std::string encode_segment(format::Segment segment, std::string_view inline_bodies) {
  segment.set_inline_checksum(crc32c(as_bytes(inline_bodies)));
  return encode_frame(FrameKind::segment, from_message(segment.place()).run,
                      {segment.SerializeAsString(), inline_bodies});
}

std::string encode_manifest(const format::Manifest& manifest) {
  return encode_frame(FrameKind::manifest, from_message(manifest.place()).run,
                      {manifest.SerializeAsString(), {}});
}

std::string encode_block(const format::Block& block, const RunId& run) {
  constexpr int kFastestLevel = 1;
  const std::string plain = block.SerializeAsString();
  GODWIT_ASSERT(plain.size() <= kMaxSegmentContent);
  std::string packed(ZSTD_compressBound(plain.size()), '\0');
  const std::size_t size =
      ZSTD_compress(packed.data(), packed.size(), plain.data(), plain.size(), kFastestLevel);
  GODWIT_ASSERT(ZSTD_isError(size) == 0);
  packed.resize(size);
  return encode_frame(FrameKind::block, run, {packed, {}});
}

Result<std::vector<StoredSegment>> decode_segments(std::string_view object, const Place& first) {
  std::vector<StoredSegment> segments;
  std::uint64_t next = first.number;
  bool follows_damage = false;
  for (std::size_t offset = 0; offset < object.size();) {
    Result<StoredSegment> stored = first_segment(object.substr(offset), first.run);
    if (offset == 0 && !stored && !is_unusable(stored.error())) return fail(stored.error());
    // The gap keeps the inline body of a torn segment from passing for that segment.
    const std::uint64_t number = stored ? stored->place().number : 0;
    if (stored && (follows_damage ? number > next : number == next)) {
      offset += stored->frame.size();
      next = number + 1;
      follows_damage = false;
      segments.push_back(*std::move(stored));
    } else {
      offset = object.find(kMagic, offset + 1);
      follows_damage = true;
    }
  }
  // The first segment has arrived with its object, and an append begins after the last one's sync.
  const bool may_be_torn = !follows_damage && next > first.number + 1;
  if (may_be_torn && crc32c(as_bytes(inline_bytes_of(segments.back()))) !=
                         segments.back().segment.inline_checksum())
    segments.pop_back();
  return segments;
}

Result<format::Manifest> decode_manifest(std::string_view bytes, const Place& place) {
  GODWIT_TRY(const Frame frame, take_frame(bytes, FrameKind::manifest, place.run));
  GODWIT_TRY(format::Manifest manifest, parse<format::Manifest>(frame.message));
  if (from_message(manifest.place()) != place) return damaged("a checkpoint has another's name");
  const auto is_later = [&place](const format::Layer& layer) {
    return from_message(layer.place()) > place;
  };
  if (manifest.replay_from().number() == 0 || std::ranges::any_of(manifest.layers(), is_later))
    return damaged("a checkpoint refers to an impossible place");
  return manifest;
}

Result<format::Block> take_block(std::string_view& bytes, const RunId& run) {
  GODWIT_TRY(const Frame frame, take_frame(bytes, FrameKind::block, run));
  // An invalid or unknown size is a huge number.
  const auto size = ZSTD_getFrameContentSize(frame.message.data(), frame.message.size());
  if (size > kMaxSegmentContent) return damaged("a block has an invalid size");
  std::string plain(size, '\0');
  if (ZSTD_decompress(plain.data(), size, frame.message.data(), frame.message.size()) != size)
    return damaged("a block cannot be decompressed");
  return parse<format::Block>(plain);
}

}  // namespace godwit::log
