#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/coding/encryption.h"
#include "store/coding/frames.h"

namespace godwit::coding {

/// The compression and encryption parameters of one body.
struct Coding {
  Compression compression = Compression::none;
  int level = 0;
  std::optional<EncryptionParams> encryption;
  MasterKey key;         ///< the master key named by `encryption`
  NoncePrefix prefix{};  ///< random nonce prefix, new for each process and body
};

/// The state needed to resume compressing and encrypting a partly uploaded body.
struct CodedSoFar {
  std::uint64_t chunks = 0;
  std::vector<std::uint32_t> frames;  ///< compressed size of each frame
  Md5Digest md5_state{};              ///< MD5 state after the frames' plaintext; see Md5::state

  /// Returns the number of plaintext bytes already encoded.
  [[nodiscard]] Bytes plain_size() const {
    return frames.empty() ? chunks * kChunkSize : frames.size() * kFrameSize;
  }
};

/// Encodes one body: compresses it into frames plus an index, then encrypts the result in chunks.
/// After a frame that does not shrink, the next few frames are stored uncompressed.
/// Buffers one frame and one chunk. CPU-bound and not thread-safe.
class Encoder {
 public:
  explicit Encoder(const Coding& coding, const CodedSoFar& before = {});

  /// Consumes `plain` and appends any finished output to `coded`.
  void add(ByteSpan plain, std::string& coded);
  /// Pads and flushes the current encryption chunk, so that the output `coded` ends where
  /// another process can resume. With both compression and encryption, wastes up to one chunk.
  void align(std::string& coded);
  /// Appends the remaining output. No `add` may follow.
  void finish(std::string& coded);

  [[nodiscard]] std::span<const std::uint32_t> frames() const { return index_.coded_sizes; }
  /// Returns the intermediate MD5 state. Valid only before `finish`.
  [[nodiscard]] Md5Digest md5_state() const { return md5_.state(); }
  /// Returns the plaintext MD5 after `finish`, or nullopt: only compression computes an MD5.
  [[nodiscard]] std::optional<Md5Digest> md5() const;

 private:
  void add_frame(ByteSpan plain, std::string& coded);
  void encrypt(ByteSpan bytes, std::string& coded);
  void encrypt_chunk(bool last, std::string& coded);

  Compression compression_;
  int level_;
  std::optional<ChunkCipher> cipher_;
  NoncePrefix prefix_;
  std::string started_;  // the encryption header, until it is written
  std::string frame_;    // plaintext of the incomplete frame
  std::string chunk_;    // an encryption chunk, held back while incomplete or possibly the last
  std::uint64_t chunks_ = 0;
  std::size_t frames_to_skip_ = 0;  // number of upcoming frames to store uncompressed
  Md5 md5_;
  FrameIndex index_;
};

/// Returns true if compression saved at least 5%.
[[nodiscard]] constexpr bool is_gain(Bytes plain, Bytes coded) {
  return coded <= plain - plain / 20;
}

}  // namespace godwit::coding
