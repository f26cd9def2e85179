#pragma once

#include <memory>
#include <optional>
#include <string>

#include "store/coding/encryption.h"
#include "store/coding/frames.h"

namespace godwit::coding {

/// Describes which stored bytes to read and how to decode them.
struct DecodingPlan {
  ByteRange stored;  ///< the stored bytes to fetch; may be empty

  std::optional<EncryptionParams> encryption;
  MasterKey key;        ///< the master key named by `encryption`
  bool header = false;  ///< `stored` starts with the encryption header
  std::uint64_t first_chunk = 0;
  std::uint64_t chunks = 0;  ///< number of chunks in the whole body

  Bytes skip_coded = 0;  ///< decrypted bytes to skip before the requested data
  Compression compression = Compression::none;

  Bytes skip_plain = 0;
  Bytes plain_size = 0;  ///< plaintext bytes to return
  /// True when reading the whole body, in which case the trailing frame index is verified too.
  bool whole = false;
};

/// A streaming decoder. Encrypted chunks are authenticated and frames are checksummed, but
/// truncation is detected only at the end of the body.
/// Buffers the last input, one chunk and one frame. Not thread-safe.
class Decoding {
 public:
  explicit Decoding(const DecodingPlan& plan);

  /// Supplies the next stored bytes. An empty string signals the end.
  void add(std::string stored);
  /// Appends up to about one frame of plaintext to `plain`. If nothing is appended and `done()` is
  /// false, more input is needed. Errors: corrupted.
  [[nodiscard]] Result<void> read_plaintext(std::string& plain);
  /// Returns true once all plaintext has been returned and verified.
  [[nodiscard]] bool done() const { return done_; }

 private:
  [[nodiscard]] Result<void> decrypt_chunks();
  [[nodiscard]] Result<void> decode(std::string& plain);
  void cut(std::string& plain, std::size_t from);
  [[nodiscard]] Result<void> end();

  DecodingPlan plan_;
  std::optional<ChunkCipher> cipher_;
  std::unique_ptr<FrameDecoder> decoder_;
  std::string stored_;
  std::string coded_;
  std::size_t coded_at_ = 0;  // read position in `coded_`
  Bytes returned_ = 0;
  Md5 md5_;
  bool ended_ = false;  // the input has ended
  bool done_ = false;
};

}  // namespace godwit::coding
