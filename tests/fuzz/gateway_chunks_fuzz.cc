#include <cstdint>
#include <cstdlib>

#include "gateway/protocol/chunk_decoder.h"

namespace {

using namespace godwit;

/// Returns the body and the trailer, or nullopt if the input is rejected.
std::optional<std::string> decode(std::string frames, std::size_t step, bool is_signed) {
  const http::ChunkSigner signer(HmacSha256(Sha256Digest{}), "time", "scope", "seed");
  gateway::ChunkDecoder decoder(is_signed ? std::optional(signer) : std::nullopt);
  const MutableByteSpan all = std::as_writable_bytes(std::span(frames));
  std::string body;
  for (std::size_t at = 0; at < all.size(); at += step) {
    const MutableByteSpan piece = all.subspan(at, std::min(step, all.size() - at));
    const auto count = decoder.decode(piece);
    if (!count) return std::nullopt;
    if (*count > piece.size()) std::abort();
    body += as_text(piece.first(*count));
  }
  const auto trailer = decoder.finish();
  if (!trailer) return std::nullopt;
  return body + trailer->first + trailer->second;
}

}  // namespace

/// Checks that decoding does not depend on how the input is split, and that no signature is forged.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string frames(reinterpret_cast<const char*>(data), size);
  const auto at_once = decode(frames, size + 1, false);
  if (at_once != decode(frames, 1, false) || at_once != decode(frames, 5, false)) std::abort();
  if (decode(frames, 7, true)) std::abort();
  return 0;
}
