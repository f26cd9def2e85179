// The example is that of docs.aws.amazon.com, "Transferring Payload in Multiple Chunks".
#include "gateway/protocol/chunk_decoder.h"

#include <gtest/gtest.h>

namespace godwit::gateway {
namespace {

http::ChunkSigner signer_of_the_example() {
  const http::Credentials keys{"", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""};
  return http::Signer("us-east-1", "s3")
      .chunks(keys, std::chrono::sys_days(std::chrono::year(2013) / 5 / 24),
              "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9");
}

std::string frames_of_the_example() {
  return "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648"
         "\r\n" +
         std::string(65536, 'a') +
         "\r\n400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497"
         "\r\n" +
         std::string(1024, 'a') +
         "\r\n0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"
         "\r\n\r\n";
}

/// Returns the decoded body and trailer, or the S3 error code.
std::string decoded(std::string frames, std::optional<http::ChunkSigner> signer = {},
                    std::size_t step = 1000) {
  ChunkDecoder decoder(std::move(signer));
  std::string body;
  const MutableByteSpan all = std::as_writable_bytes(std::span(frames));
  for (std::size_t at = 0; at < all.size(); at += step) {
    const MutableByteSpan piece = all.subspan(at, std::min(step, all.size() - at));
    const auto count = decoder.decode(piece);
    if (!count) return std::string(count.error().code.name);
    body += as_text(piece.first(*count));
  }
  const auto trailer = decoder.finish();
  return trailer ? body + trailer->first + trailer->second : std::string(trailer.error().code.name);
}

TEST(ChunkDecoder, decodes_the_body_for_any_split_of_the_input) {
  for (const std::size_t step : {1U, 7U, 100'000U}) {
    EXPECT_TRUE(decoded(frames_of_the_example(), signer_of_the_example(), step) ==
                std::string(66560, 'a'));
    EXPECT_EQ(decoded("3\r\na\r\n\r\n1\r\nb\r\n0\r\nSum: 1\r\n\r\n", {}, step), "a\r\nbsum1");
  }
}

TEST(ChunkDecoder, no_signed_chunk_can_be_changed_or_left_out_and_no_trailer_added) {
  const std::string whole = frames_of_the_example();
  std::string changed = whole;
  changed[1000] = 'b';
  const std::size_t second = whole.find("400;");
  const std::size_t last = whole.rfind("0;chunk");
  for (const std::string& frames : {changed, whole.substr(0, second) + whole.substr(last),
                                    whole + "x-amz-checksum-crc32:AAAAAA==\r\n"}) {
    EXPECT_EQ(decoded(frames, signer_of_the_example()), "SignatureDoesNotMatch");
  }
  EXPECT_EQ(decoded(whole.substr(0, last), signer_of_the_example()), "IncompleteBody");
  EXPECT_EQ(decoded("1\r\na\r\n0\r\n\r\n", signer_of_the_example()), "IncompleteBody");
}

TEST(ChunkDecoder, rejects_malformed_chunks) {
  for (const std::string& frames : std::vector<std::string>{
           "", "x\r\n", "-1\r\n", "1\r\nab\r\n0\r\n", "2\r\na", "10000000000000000\r\n",
           "0\r\na:1\r\nb:2\r\n", "0\r\nno header\r\n", std::string(300, '0') + "\r\n",
           "0" + std::string(20, '\n')}) {
    EXPECT_EQ(decoded(frames), "IncompleteBody") << frames;
  }
}

}  // namespace
}  // namespace godwit::gateway
