#include "store/coding/upload_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <sstream>
#include <utility>

namespace godwit::coding {
namespace {

constexpr const char* kSent = "sent";
constexpr const char* kPut = "put";

/// The saved resume state of uploaded parts, by part number. A re-sent part has several entries.
using SentNotes = std::multimap<std::uint32_t, SentPart>;

std::optional<SentPart> read_sent(std::istream& note) {
  SentPart part;
  std::string md5;
  note >> part.info.number >> part.info.size >> part.info.etag >> part.offset >> part.first_frame >>
      md5;
  const auto state = from_base64(md5);
  if (!note || !state || state->size() != part.md5_state.size()) return std::nullopt;
  std::ranges::copy(as_bytes(*state), part.md5_state.begin());
  part.frames.assign(std::istream_iterator<std::uint32_t>(note), {});
  if (!note.eof()) return std::nullopt;
  return part;
}

/// Adds the next part to `so_far`. Returns false if the part or its saved resume state is missing.
bool add_next(UploadSoFar& so_far, const SentNotes& notes, std::span<const PartInfo> arrived) {
  const auto number = static_cast<std::uint32_t>(so_far.sent.size() + 1);
  const auto uploaded = std::ranges::find(arrived, number, &PartInfo::number);
  if (uploaded == arrived.end()) return false;
  const auto [first, last] = notes.equal_range(number);
  const auto found = std::find_if(first, last, [&](const auto& noted) {
    const SentPart& part = noted.second;
    return part.info.etag == uploaded->etag && part.info.size == uploaded->size &&
           part.offset == so_far.sent_size && part.first_frame == so_far.coded.frames.size();
  });
  if (found == last) return false;
  so_far.sent.push_back(*uploaded);
  so_far.sent_size += uploaded->size;
  so_far.coded.frames.insert(so_far.coded.frames.end(), found->second.frames.begin(),
                             found->second.frames.end());
  so_far.coded.md5_state = found->second.md5_state;
  return true;
}

}  // namespace

std::string note_of(const SentPart& part) {
  std::string note =
      fmt::format("{} {} {} {} {} {} {}", kSent, part.info.number, part.info.size, part.info.etag,
                  part.offset, part.first_frame, to_base64(part.md5_state));
  for (const std::uint32_t size : part.frames) note += fmt::format(" {}", size);
  return note;
}

std::string note_of(const PartInfo& part) {
  return fmt::format("{} {} {} {}", kPut, part.number, part.size, part.etag);
}

UploadSoFar read_notes(std::span<const std::string> notes, std::span<const PartInfo> arrived,
                       const Coding& coding) {
  UploadSoFar so_far;
  SentNotes sent;
  for (const std::string& text : notes) {
    std::istringstream note(text);
    std::string kind;
    note >> kind;
    if (kind == kSent) {
      if (std::optional<SentPart> part = read_sent(note)) {
        const std::uint32_t number = part->info.number;
        sent.emplace(number, *std::move(part));
      }
    } else if (PartInfo part; kind == kPut && note >> part.number >> part.size >> part.etag) {
      so_far.put[part.number] = std::move(part);
    }
  }
  while (add_next(so_far, sent, arrived)) {
  }
  if (coding.encryption && so_far.sent_size > 0) {
    so_far.coded.chunks = (so_far.sent_size - kEncryptionHeaderSize) / kEncryptedChunkSize;
  }
  return so_far;
}

}  // namespace godwit::coding
