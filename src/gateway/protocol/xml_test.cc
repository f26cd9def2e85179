#include "gateway/protocol/xml.h"

#include <gtest/gtest.h>

namespace godwit::gateway {
namespace {

template <class T>
std::string_view code_of(const S3Result<T>& parsed) {
  return parsed ? "fine" : parsed.error().code.name;
}

TEST(GatewayXml, deletions_name_their_keys_exactly) {
  const auto parsed = parse_deletions(
      "<?xml version=\"1.0\"?><Delete xmlns=\"x\">\n <Object><Key> a&amp;&#13;</Key></Object>"
      "<Quiet>true</Quiet></Delete>");
  EXPECT_EQ(parsed.value().objects.at(0).key, " a&\r");
  EXPECT_TRUE(parsed->is_quiet);
}

TEST(GatewayXml, rejects_truncated_or_unsupported_delete_requests) {
  const std::string one = "<Object><Key>k</Key></Object>";
  std::string too_many;
  for (int i = 0; i <= 1000; ++i) too_many += one;
  for (const std::string& inner : {std::string(), one + "<Object/>", one + "<Object>", too_many}) {
    EXPECT_EQ(code_of(parse_deletions("<Delete>" + inner + "</Delete>")), "MalformedXML");
  }
  EXPECT_EQ(code_of(parse_deletions("<Delete><Object><Key>k</Key><Age>1</Age></Object></Delete>")),
            "MalformedXML");
}

TEST(GatewayXml, completion_requires_ascending_part_numbers) {
  const auto of = [](std::initializer_list<const char*> numbers) {
    std::string xml = "<CompleteMultipartUpload>";
    for (const char* number : numbers) {
      xml.append("<Part><ETag>&quot;e&#34;</ETag><PartNumber>").append(number);
      xml.append("</PartNumber><ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>");
    }
    return parse_completion(xml + "</CompleteMultipartUpload>");
  };
  EXPECT_EQ(of({"1", "10000"}).value().parts.back().etag, "e");
  EXPECT_EQ(of({"7"}).value().part_checksums.at(7).digest, std::string(4, '\0'));
  EXPECT_EQ(code_of(of({"1", "1"})), "InvalidPartOrder");
  for (const char* number : {"0", "10001", "4294967297", "x"}) {
    EXPECT_EQ(code_of(of({number})), "MalformedXML");
  }
  EXPECT_EQ(code_of(of({})), "MalformedXML");
}

TEST(GatewayXml, an_error_stays_readable_whatever_it_quotes) {
  EXPECT_EQ(error_document({kNoSuchKey, "<\x01\xff&"}, "7"),
            "<Error><Code>NoSuchKey</Code><Message>&lt;??&amp;</Message><RequestId>7</RequestId>"
            "</Error>");
}

}  // namespace
}  // namespace godwit::gateway
