#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/timestamp.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

using testing::HasSubstr;

class RolesTest : public test::S3Fixture {
 protected:
  RolesTest() {
    world.variables = {{"HOME", world.path("")}, {"AWS_EC2_METADATA_DISABLED", "true"}};
    world.write("token", "first\n");
  }

  /// Opens a store. Its STS issues the keys ROLE1, ROLE2 and so on, each valid for an hour.
  void open_with(const std::string& config) {
    world.write(".aws/config", config);
    sts_calls.clear();
    open("s3://buck?region=eu-west-1", [this](const test::Asked& asked) {
      if (asked.method != "POST") return test::ScriptedResponse{.status = 404};
      sts_calls.push_back(asked);
      if (refusal) return *refusal;
      return test::ScriptedResponse{
          .body =
              fmt::format("<R><AccessKeyId>ROLE{}</AccessKeyId><SecretAccessKey>s"
                          "</SecretAccessKey><SessionToken>t</SessionToken>"
                          "<Expiration>{}</Expiration></R>",
                          sts_calls.size(), timestamp(world.wall_now() + std::chrono::hours(1)))};
    });
  }
  void use_web_identity() {
    world.variables["AWS_WEB_IDENTITY_TOKEN_FILE"] = world.path("token");
    world.variables["AWS_ROLE_ARN"] = "arn:pod";
  }
  /// Sends a request, and returns its Authorization header or the error in finding credentials.
  std::string signer() {
    const Error error = head().error();
    if (error.code() != Code::not_found) return error.to_string();
    return transport.asked.back().header("Authorization");
  }

  std::vector<test::Asked> sts_calls;
  std::optional<test::ScriptedResponse> refusal;
};

TEST_F(RolesTest, a_web_identity_is_renewed_with_the_current_token_before_it_expires) {
  use_web_identity();
  open_with("");
  EXPECT_THAT(signer(), HasSubstr("=ROLE1/"));
  EXPECT_EQ(sts_calls.at(0).line(), "POST https://sts.eu-west-1.amazonaws.com/");
  EXPECT_EQ(sts_calls.at(0).body,
            "Version=2011-06-15&RoleArn=arn%3Apod&RoleSessionName=godwit"
            "&Action=AssumeRoleWithWebIdentity&WebIdentityToken=first");
  EXPECT_EQ(sts_calls.at(0).header("Authorization"), "");
  world.write("token", "second");
  world.turned = std::chrono::minutes(54);
  EXPECT_THAT(signer(), HasSubstr("=ROLE1/"));
  world.turned = std::chrono::minutes(56);
  EXPECT_THAT(signer(), HasSubstr("=ROLE2/"));
  EXPECT_THAT(sts_calls.at(1).body, HasSubstr("WebIdentityToken=second"));
}

TEST_F(RolesTest, each_role_of_a_chain_is_assumed_with_the_keys_of_its_source) {
  open_with(
      "[default]\nrole_arn=outer\nsource_profile=b\nexternal_id=x y\nduration_seconds=900\n"
      "services=own\n[services own]\nsts=\n  endpoint_url=http://sts:1\n"
      "[profile b]\nrole_arn=inner\nsource_profile=c\n"
      "[profile c]\naws_access_key_id=USER\naws_secret_access_key=s\n");
  EXPECT_THAT(signer(), HasSubstr("=ROLE2/"));
  EXPECT_THAT(sts_calls.at(0).header("Authorization"),
              HasSubstr("=USER/20260101/eu-west-1/sts/aws4_request"));
  EXPECT_THAT(sts_calls.at(1).header("Authorization"), HasSubstr("=ROLE1/"));
  EXPECT_EQ(sts_calls.at(1).header("x-amz-security-token"), "t");
  EXPECT_EQ(sts_calls.at(1).line(), "POST http://sts:1/");
  EXPECT_THAT(sts_calls.at(1).body,
              HasSubstr("DurationSeconds=900&Action=AssumeRole&ExternalId=x%20y"));
}

TEST_F(RolesTest, a_profile_can_be_its_own_source) {
  open_with(
      "[default]\nrole_arn=r\nsource_profile=default\n"
      "aws_access_key_id=USER\naws_secret_access_key=s\n");
  EXPECT_THAT(signer(), HasSubstr("=ROLE1/"));
}

TEST_F(RolesTest, a_bad_profile_is_explained_and_sends_nothing) {
  for (const auto& [settings, phrase] : std::map<std::string, std::string>{
           {"role_arn=r", "set one of source_profile"},
           {"source_profile=default", "role_arn is missing"},
           {"role_arn=r\nsource_profile=default", "loops"},
           {"role_arn=r\nsource_profile=other", "no profile 'other'"},
           {"role_arn=r\nsource_profile=default\nmfa_serial=1", "mfa_serial"},
           {"role_arn=r\ncredential_source=Environment", "source has no credentials"},
           {"role_arn=r\ncredential_source=Moon", "credential_source must be"},
           {"role_arn=r\nweb_identity_token_file=/absent", "/absent does not exist"}}) {
    open_with("[default]\n" + settings);
    EXPECT_THAT(signer(), HasSubstr(phrase));
    EXPECT_TRUE(transport.asked.empty());
  }
}

TEST_F(RolesTest, an_error_of_sts_is_not_an_answer_about_the_object) {
  use_web_identity();
  open_with("");
  refusal = {.status = 404};
  EXPECT_EQ(head().error().code(), Code::permission_denied);
  refusal = {.status = 400, .body = "<E><Code>Throttling</Code><Message>slow</Message></E>"};
  const Error error = put("x").error();
  EXPECT_EQ(error.retry(), Retry::later);
  EXPECT_EQ(error.outcome(), Outcome::not_applied);
  EXPECT_THAT(error.message(), HasSubstr("assuming arn:pod"));
}

}  // namespace
}  // namespace godwit::s3
