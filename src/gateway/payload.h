#pragma once

#include <memory>
#include <optional>
#include <string>

#include "gateway/auth.h"
#include "gateway/chunk_decoder.h"
#include "http/server.h"

namespace godwit::gateway {

/// The body of a request, without its frames. It refuses to end unless it is all that the client
/// has said of it: length, Content-MD5, SHA-256, `x-amz-checksum-*`, signatures of chunks. Stores
/// commit only at the end of a body, so they never keep another one.
///
/// Failure of `read`: invalid_argument, and `refusal` says why in S3's words.
/// Cost: the hashes that the client has asked for. Concurrency: that of the Exchange.
class Payload final : public Body {
 public:
  /// Reads nothing yet. Refused: what is said of the body makes no sense, or is not built.
  [[nodiscard]] static OrRefused<std::unique_ptr<Payload>> open(http::Exchange& exchange,
                                                                const Request& request,
                                                                const Signed& by);
  ~Payload() override;

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  /// All of a body that is a document.
  [[nodiscard]] Step<std::string> read_text();

  /// Of an object or a part. Refused: it is not told, or over 5 GiB.
  [[nodiscard]] OrRefused<Bytes> size() const;
  /// What Content-MD5 says, in hexadecimal; "": nothing.
  [[nodiscard]] std::string md5() const;
  [[nodiscard]] bool has_checksum() const { return checksum_ != nullptr; }
  /// After its end: adds the checksum that was checked, which clients send again with their parts.
  void tell_checksum(http::Headers& answer) const;
  [[nodiscard]] const std::optional<S3Error>& refusal() const { return refusal_; }

 private:
  class Checksum;

  explicit Payload(http::Exchange& exchange);
  [[nodiscard]] OrRefused<void> take_framing(const Request& request, const Signed& by);
  [[nodiscard]] OrRefused<void> take_checksums(const Request& request);
  [[nodiscard]] OrRefused<std::size_t> take(MutableByteSpan bytes);
  [[nodiscard]] OrRefused<void> finish();
  [[nodiscard]] std::unexpected<Error> failed(S3Error why);

  http::Exchange& exchange_;
  std::optional<ChunkDecoder> frames_;
  std::optional<Bytes> size_;
  Bytes so_far_ = 0;
  // Hashes, each with the digest that must come out.
  std::optional<Md5> md5_;
  std::string told_md5_;
  std::optional<Sha> sha256_;
  std::string told_sha256_;
  std::unique_ptr<Checksum> checksum_;
  http::Headers::Field told_checksum_;
  bool has_trailer_ = false;  ///< the value of that follows the body
  bool has_ended_ = false;
  std::optional<S3Error> refusal_;
};

}  // namespace godwit::gateway
