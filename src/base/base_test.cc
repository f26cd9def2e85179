#include <gtest/gtest.h>

#include <array>
#include <ctime>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/checksum.h"
#include "base/crc.h"
#include "base/duration.h"
#include "base/percent.h"
#include "base/result.h"
#include "base/suggest.h"
#include "base/text.h"
#include "base/timestamp.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

TEST(Error, line_names_store_operation_key_cause_and_hint) {
  const Error error = Error(Code::permission_denied, "AccessDenied")
                          .with_hint("check the credentials")
                          .at({.region = {}, .store = "s3://b", .operation = "put", .key = "k"});
  EXPECT_EQ(error.to_string(), "s3://b: put 'k': AccessDenied (check the credentials)");
}

TEST(Error, innermost_location_wins) {
  const Error error = Error(Code::not_found, "gone")
                          .at({.region = {}, .store = "inner", .operation = "get", .key = {}})
                          .at({.region = "r", .store = "outer", .operation = "copy", .key = "k"});
  EXPECT_EQ(error.where().store, "inner");
  EXPECT_EQ(error.where().operation, "get");
  EXPECT_EQ(error.where().key, "k");
  EXPECT_EQ(error.where().region, "r");
}

TEST(Error, reason_survives_copying_and_rewrapping) {
  const Error cause =
      Error(Code::not_found, "gone").with(Reason::no_such_bucket).with_service_code("NoSuchBucket");
  EXPECT_EQ(Error(cause), cause);
  EXPECT_NE(Error(cause).with(Reason::none), cause);
  const Error outer = Error(Code::unavailable, "no witness").caused_by(cause).with_context("renew");
  EXPECT_EQ(outer.code(), Code::unavailable);
  EXPECT_EQ(outer.reason(), Reason::no_such_bucket);
  EXPECT_EQ(outer.service_code(), "NoSuchBucket");
}

TEST(Error, only_transient_codes_are_retryable) {
  EXPECT_EQ(Error(Code::throttled, "").retry(), Retry::later);
  EXPECT_EQ(Error(Code::unavailable, "").retry(), Retry::later);
  EXPECT_EQ(Error(Code::permission_denied, "").retry(), Retry::never);
  EXPECT_EQ(Error(Code::corrupted, "").retry(), Retry::never);
}

Result<int> half(int number) {
  if (number % 2 != 0) return fail(Code::invalid_argument, "odd");
  return number / 2;
}
Result<int> quarter(int number) {
  GODWIT_TRY(const int once, half(number));
  GODWIT_TRY(const int twice, half(once));
  return twice;
}

TEST(Result, try_returns_the_first_error) {
  EXPECT_EQ(quarter(8).value(), 2);
  EXPECT_EQ(quarter(6).error().message(), "odd");
}

TEST(Bytes, prefix_end_follows_all_keys_with_the_prefix) {
  EXPECT_EQ(prefix_upper_bound("a/"), "a0");
  EXPECT_EQ(prefix_upper_bound("a\xff"), "b");
  EXPECT_EQ(prefix_upper_bound("\xff\xff"), "");
  EXPECT_EQ(prefix_upper_bound(""), "");
}

TEST(Bytes, reads_the_usual_forms) {
  EXPECT_EQ(parse_bytes("512").value(), 512);
  EXPECT_EQ(parse_bytes("64k").value(), 64 * kKiB);
  EXPECT_EQ(parse_bytes("8MiB").value(), 8 * kMiB);
  EXPECT_EQ(parse_bytes("1.5 GiB").value(), kGiB + kGiB / 2);
  EXPECT_EQ(parse_bytes("100MB").value(), 100'000'000);
}

TEST(Bytes, rejects_invalid_sizes) {
  for (const char* text : {"", "x", "-1", "1e3", "8MiBs", "1e999", "nan", "99999999TiB"}) {
    EXPECT_FALSE(parse_bytes(text)) << text;
  }
}

TEST(Bytes, formats_human_readable_sizes) {
  EXPECT_EQ(format_bytes(0), "0 B");
  EXPECT_EQ(format_bytes(8 * kMiB), "8 MiB");
  EXPECT_EQ(format_bytes(1536), "1.50 KiB");
}

TEST(Duration, reads_the_usual_forms) {
  EXPECT_EQ(parse_duration("250ms").value(), 250ms);
  EXPECT_EQ(parse_duration("1h30m").value(), 90min);
  EXPECT_EQ(parse_duration("7d").value(), 168h);
  EXPECT_EQ(parse_duration("0").value(), 0s);
}

TEST(Duration, rejects_invalid_durations) {
  for (const char* text : {"", "5", "-1s", "s", "1x", "1e9d", "999999d"}) {
    EXPECT_FALSE(parse_duration(text)) << text;
  }
}

TEST(Text, splits_into_fields) {
  EXPECT_EQ(split("a,,b,", ','), (std::vector<std::string_view>{"a", "", "b"}));
  EXPECT_EQ(trim(" \ta b "), "a b");
  EXPECT_EQ(lower("ETag@[Ä"), "etag@[Ä");
  EXPECT_TRUE(equals_ignoring_case("ETag", "etaG"));
  EXPECT_FALSE(equals_ignoring_case("ETag", "etags"));
}

TEST(Time, formats_like_strftime) {
  const char* const pattern = "%a %b %Y-%m-%d %H:%M:%S %%";
  for (std::time_t seconds = 0; seconds < 5'000'000'000; seconds += 7'654'321) {
    std::tm parts{};
    std::array<char, 64> wanted{};
    std::strftime(wanted.data(), wanted.size(), pattern, ::gmtime_r(&seconds, &parts));
    ASSERT_EQ(format_time(pattern, WallTime(std::chrono::seconds(seconds))), wanted.data());
  }
}

TEST(Checksum, known_answers) {
  EXPECT_EQ(to_hex(md5(as_bytes("abc"))), "900150983cd24fb0d6963f7d28e17f72");
  EXPECT_EQ(to_hex(sha256(as_bytes("abc"))),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  EXPECT_EQ(
      to_hex(hmac_sha256(as_bytes("key"), as_bytes("The quick brown fox jumps over the lazy dog"))),
      "f7bc83f430538424b13298e6aa6fb143ef4d59a14946175997479dbc2d1a3cd8");
  // RFC 4231, 4.7: a key that is longer than a block.
  const std::string_view text = "Test Using Larger Than Block-Size Key - Hash Key First";
  EXPECT_EQ(to_hex(hmac_sha256(as_bytes(std::string(131, '\xaa')), as_bytes(text))),
            "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54");
  EXPECT_EQ(to_base64(as_bytes("hello")), "aGVsbG8=");
  for (const char* bytes : {"", "h", "he", "hel", "hello"}) {
    EXPECT_EQ(from_base64(to_base64(as_bytes(bytes))), bytes);
  }
  for (const char* other : {"aGVsbG8", "aGVsbG9=", " aGVsbG8=", "aGVs\nbG8=", "=", "====", "a"}) {
    EXPECT_FALSE(from_base64(other)) << other;
  }
}

TEST(Checksum, incremental_equals_one_shot_and_resets) {
  Md5 hasher;
  hasher.update(as_bytes("a"));
  hasher.update(as_bytes("bc"));
  EXPECT_EQ(hasher.finish(), md5(as_bytes("abc")));
  EXPECT_EQ(hasher.finish(), md5({}));
}

TEST(Checksum, md5_resumes_from_a_saved_state) {
  const std::string text(10 * Md5::kBlock + 5, 'x');
  const std::size_t half = 4 * Md5::kBlock;
  Md5 first;
  first.update(as_bytes(text).first(half));
  Md5 second(first.state(), half);
  second.update(as_bytes(text).subspan(half));
  EXPECT_EQ(second.finish(), md5(as_bytes(text)));
}

TEST(Crc, known_answers_for_any_chunking) {
  std::string text = "123456789";
  Crc32c castagnoli;
  Crc64Nvme nvme;
  castagnoli.update(as_bytes(text));
  nvme.update(as_bytes(text));
  EXPECT_EQ(castagnoli.value(), 0xe3069283);
  EXPECT_EQ(nvme.value(), 0xae8b14860a799888);
  EXPECT_EQ(Crc32c().value(), 0);
  EXPECT_EQ(Crc64Nvme().value(), 0);
  for (int i = 0; i < 5; ++i) text += text;
  for (std::size_t cut = 0; cut <= text.size(); ++cut) {
    Crc32c whole32;
    Crc32c pieces32;
    Crc64Nvme whole64;
    Crc64Nvme pieces64;
    whole32.update(as_bytes(text));
    whole64.update(as_bytes(text));
    for (const auto& piece : {text.substr(0, cut), text.substr(cut)}) {
      pieces32.update(as_bytes(piece));
      pieces64.update(as_bytes(piece));
    }
    EXPECT_EQ(pieces32.value(), whole32.value()) << cut;
    EXPECT_EQ(pieces64.value(), whole64.value()) << cut;
  }
}

TEST(Crc, a_long_input_has_the_crc_of_its_single_bytes) {
  std::string text;
  Crc32c by_byte;
  for (std::size_t i = 0; i < 21'000; ++i) {
    text += static_cast<char>(i * i / 7);
    by_byte.update(as_bytes(text).last(1));
    if (i > 10'000 && i % 101 != 0) continue;
    ASSERT_EQ(crc32c(as_bytes(text)), by_byte.value()) << i;
  }
}

TEST(Percent, decodes_escapes_and_rejects_invalid_ones) {
  EXPECT_EQ(percent_encode("a/b c+%", "/"), "a/b%20c%2B%25");
  std::string text = "a%20b+c%2b%25";
  EXPECT_TRUE(percent_decode(text));
  EXPECT_EQ(text, "a b+c+%");
  text = "a%20b+c%2b";
  EXPECT_TRUE(percent_decode(text, Plus::space));
  EXPECT_EQ(text, "a b c+");
  for (std::string broken : {"%", "a%2", "%zz", "%2x%20"}) {
    EXPECT_FALSE(percent_decode(broken)) << broken;
  }
}

TEST(Suggest, suggests_the_nearest_word_or_lists_all) {
  const std::array<std::string, 3> known = {"endpoint", "region", "profile"};
  EXPECT_EQ(suggest("endpiont", known), "did you mean 'endpoint'?");
  EXPECT_EQ(suggest("zzz", known), "known: endpoint, region, profile");
}

TEST(Timestamp, formats_a_time_in_utc) {
  EXPECT_EQ(timestamp(WallTime(1'700'000'000'007ms)), "2023-11-14T22:13:20.007Z");
}

TEST(AssertDeathTest, a_false_condition_aborts_and_prints_the_condition_and_its_place) {
  const int copies = 1;
  EXPECT_DEATH(GODWIT_ASSERT(copies > 1), "base_test.cc:[0-9]+: assertion failed: copies > 1");
}

}  // namespace
}  // namespace godwit
