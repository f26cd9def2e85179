#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "store/coding/encoder.h"
#include "store/store.h"

/// Notes are the state that lets another process resume an encoded multipart upload. The uploader
/// saves them (PartInfo::notes). They contain sizes and checksums, but no object data.
namespace godwit::coding {

/// A part sent to the inner store, and the encoder's state after that part.
struct SentPart {
  PartInfo info;
  Bytes offset = 0;                   ///< offset within the stored body
  std::size_t first_frame = 0;        ///< index of the part's first frame
  std::vector<std::uint32_t> frames;  ///< compressed sizes of the part's frames
  Md5Digest md5_state{};              ///< MD5 state after these frames
};

[[nodiscard]] std::string note_of(const SentPart& part);
/// Serializes the state needed to resume after one plaintext part, as uploaded by the caller.
[[nodiscard]] std::string note_of(const PartInfo& part);

/// The recovered progress of an upload.
struct UploadSoFar {
  std::vector<PartInfo> sent;  ///< consecutive parts in the inner store, from part 1
  Bytes sent_size = 0;
  CodedSoFar coded;                       ///< encoder state after `sent`
  std::map<std::uint32_t, PartInfo> put;  ///< plaintext parts that were encoded
};

/// Recovers an upload's progress from the saved resume state (`notes`) and the store's parts
/// (`arrived`). Stops at the first part that is missing, was replaced or has no valid state.
[[nodiscard]] UploadSoFar read_notes(std::span<const std::string> notes,
                                     std::span<const PartInfo> arrived, const Coding& coding);

}  // namespace godwit::coding
