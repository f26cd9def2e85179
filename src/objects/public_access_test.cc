#include "objects/public_access.h"

#include <gmock/gmock.h>

#include "base/packing.h"
#include "objects/acl.h"
#include "objects/policy.h"

namespace godwit::objects::public_access_test {

constexpr const char* kPublic = R"({"Version": "2012-10-17", "Statement": [{"Effect": "Allow",
    "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}]})";

std::string record_of(const Fields& fields) {
  Packer packer;
  packer.add(fields);
  return packer.take();
}

Fields tightened(const Fields& own, const Fields& diverged) {
  const std::string record = without_revoked_access("site", record_of(own), record_of(diverged));
  return Unpacker(record).pairs();
}

TEST(RevokedAccess, restricts_a_public_policy_that_the_other_record_lacks) {
  const Fields own{{kPolicySetting.field, kPublic}};
  EXPECT_EQ(tightened(own, own), own);
  const Fields result = tightened(own, {});
  EXPECT_TRUE(access_limits_in(result).ignores_public_policy);
  EXPECT_EQ(result.at(kPolicySetting.field), kPublic);
}

TEST(RevokedAccess, ends_a_public_acl) {
  EXPECT_EQ(tightened({{kAclSetting.field, "public-read"}}, {}), Fields());
}

TEST(RevokedAccess, never_grants_anything) {
  EXPECT_EQ(tightened({}, {{kPolicySetting.field, kPublic}, {kAclSetting.field, "public-read"}}),
            Fields());
  const Fields blocked = tightened({{kPolicySetting.field, kPublic}}, {});
  EXPECT_EQ(tightened(blocked, {{kPolicySetting.field, kPublic}}), blocked);
}

}  // namespace godwit::objects::public_access_test
