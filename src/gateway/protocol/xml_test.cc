#include "gateway/protocol/xml.h"

#include <gtest/gtest.h>

#include "gateway/protocol/version_xml.h"
#include "objects/acl.h"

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

TEST(GatewayXml, no_element_of_a_delete_request_is_skipped) {
  const std::string one = "<Object><Key>k</Key></Object>";
  EXPECT_TRUE(parse_deletions("<Delete><Quiet> 1 </Quiet>" + one + "</Delete>").value().is_quiet);
  EXPECT_TRUE(parse_deletions("<Delete><Quiet>True</Quiet>" + one + "</Delete>").value().is_quiet);
  for (const std::string& inner :
       {std::string("<Object><Key>a</Key><Key>b</Key></Object>"),
        "<Quiet><VersionId>1</VersionId></Quiet>" + one, "<Quiet>yes</Quiet>" + one}) {
    EXPECT_EQ(code_of(parse_deletions("<Delete>" + inner + "</Delete>")), "MalformedXML") << inner;
  }
}

TEST(GatewayXml, no_element_of_a_completion_is_skipped) {
  const auto with = [](const std::string& more) {
    return code_of(
        parse_completion("<CompleteMultipartUpload><Part><ETag>e</ETag><PartNumber>1</PartNumber>"
                         "<ChecksumCRC32>AAAAAA==</ChecksumCRC32>" +
                         more + "</Part></CompleteMultipartUpload>"));
  };
  EXPECT_EQ(with("<ChecksumSHA1/>"), "fine");
  EXPECT_EQ(with("<Size>5</Size><LastModified>2027-01-03T00:00:00Z</LastModified>"), "fine");
  for (const char* more : {"<Offset>5</Offset>", "<PartNumber>2</PartNumber>",
                           "<ChecksumCRC32C>AAAAAA==</ChecksumCRC32C>"}) {
    EXPECT_EQ(with(more), "MalformedXML") << more;
  }
}

TEST(GatewayXml, no_element_of_an_acl_is_skipped) {
  const auto with = [](const std::string& owner, const std::string& grantee) {
    return code_of(parse_acl_document("<AccessControlPolicy><Owner>" + owner +
                                      "</Owner><AccessControlList><Grant><Grantee>"
                                      "<ID>godwit</ID>" +
                                      grantee +
                                      "</Grantee><Permission>FULL_CONTROL</Permission></Grant>"
                                      "</AccessControlList></AccessControlPolicy>"));
  };
  EXPECT_EQ(with("<ID>godwit</ID>", "<URI/>"), "fine");
  EXPECT_EQ(with("<ID>alice</ID>", ""), "NotImplemented");
  EXPECT_EQ(with("<Group/>", ""), "MalformedXML");
  EXPECT_EQ(with("", "<EmailAddress>alice@example.com</EmailAddress>"), "NotImplemented");
  EXPECT_EQ(with("", "<URI>http://acs.amazonaws.com/groups/s3/LogDelivery</URI>"),
            "NotImplemented");
}

TEST(GatewayXml, text_is_no_request_to_remove_a_retention) {
  EXPECT_EQ(code_of(parse_retention("<Retention> </Retention>")), "fine");
  EXPECT_EQ(code_of(parse_retention("<Retention>COMPLIANCE</Retention>")), "MalformedXML");
}

TEST(GatewayXml, an_error_stays_readable_whatever_it_quotes) {
  EXPECT_EQ(error_document({kNoSuchKey, "<\x01\xff&"}, "7"),
            "<Error><Code>NoSuchKey</Code><Message>&lt;??&amp;</Message><RequestId>7</RequestId>"
            "</Error>");
}

}  // namespace
}  // namespace godwit::gateway
