#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>

#include "base/checksum.h"
#include "support/s3_fixture.h"

namespace godwit::s3 {
namespace {

using test::Asked;
using test::ScriptedResponse;

/// A bucket that conforms to S3 unless its rule responds first.
class DialectTest : public test::S3Fixture {
 protected:
  using Response = std::optional<ScriptedResponse>;

  void serve(const std::function<Response(const Asked&)>& rule, const std::string& options = "") {
    objects.clear();
    open("s3://buck/?endpoint=http://h:1" + options, [this, rule](const Asked& asked) {
      const Response early = rule(asked);
      ScriptedResponse response = early ? *early : execute(asked);
      response.headers.insert(response.headers.end(), extra.begin(), extra.end());
      return response;
    });
  }

  static ScriptedResponse refuse(unsigned status, const std::string& message = "") {
    return {.status = status, .body = "<Error><Message>" + message + "</Message></Error>"};
  }
  static std::string hex_md5(const std::string& text) { return to_hex(md5(as_bytes(text))); }
  static bool has_condition(const Asked& asked) {
    return asked.headers.find("if-match") || asked.headers.find("if-none-match");
  }

  ScriptedResponse execute(const Asked& asked) {
    const auto found = objects.find(asked.target);
    const std::string etag = found == objects.end() ? "" : hex_md5(found->second.body + salt);
    const bool holds = asked.headers.find("if-match")
                           ? !etag.empty() && asked.header("if-match").contains(etag)
                           : !has_condition(asked) || etag.empty();
    if (!holds && !ignores_conditions) return refuse(412);
    if (asked.method == "PUT") {
      objects[asked.target] = asked;
      return {.headers = {{"ETag", hex_md5(asked.body + salt)}}};
    }
    if (etag.empty()) return refuse(404);
    const Asked object = found->second;
    if (asked.method == "DELETE") objects.erase(found);
    ScriptedResponse response{.headers = {{"ETag", etag},
                                          {"Content-Length", std::to_string(object.body.size())},
                                          {"Last-Modified", "Thu, 01 Jan 2026 12:00:00 GMT"}},
                              .body = object.body};
    for (const auto& field : object.headers.fields()) {
      if (field.first.starts_with("x-amz-meta-")) response.headers.push_back(field);
    }
    return response;
  }

  Result<PutResult> replace(const std::string& etag, std::string bytes) {
    return put(std::move(bytes), {.condition = Condition::matches, .etag = etag});
  }
  Result<PutResult> put_marker() {
    MemoryBody body("m");
    const std::string marker = ".godwit/marker";
    const PutOptions options{.condition = Condition::absent};
    return run(store->put(Context(world), marker, {&body, 1}, options));
  }
  /// Expects that conditional puts fail and succeed as they do on S3.
  void expect_working_conditions() {
    const PutOptions absent{.condition = Condition::absent};
    const Result<PutResult> first = put("1", absent);
    ASSERT_TRUE(first) << first.error().to_string();
    EXPECT_EQ(put("2", absent).error().code(), Code::precondition_failed);
    EXPECT_TRUE(replace(first->etag, "3"));
    EXPECT_EQ(replace(first->etag, "4").error().code(), Code::precondition_failed);
    EXPECT_EQ(get().value(), "3");
  }

  const std::function<Response(const Asked&)> no_rule = [](const Asked&) { return Response(); };
  std::map<std::string, Asked> objects;
  std::vector<http::Headers::Field> extra;  ///< added to every response
  std::string salt;                         ///< makes ETags differ from MD5s
  bool ignores_conditions = false;
};

TEST_F(DialectTest, a_conforming_service_costs_one_request_that_stores_nothing) {
  serve(no_rule);
  expect_working_conditions();
  EXPECT_TRUE(std::ranges::none_of(
      transport.asked, [](const Asked& asked) { return asked.target.contains("probe"); }));
  transport.asked.clear();
  EXPECT_TRUE(put_marker());
  EXPECT_FALSE(put_marker());
  EXPECT_EQ(transport.asked.size(), 3);
  EXPECT_EQ(objects.size(), 2);
}

TEST_F(DialectTest, refused_conditions_are_checked_with_a_head_unless_the_store_is_strict) {
  const auto rule = [](const Asked& asked) {
    return has_condition(asked) ? refuse(501) : Response();
  };
  serve(rule);
  expect_working_conditions();
  EXPECT_FALSE(store->capabilities().put_if_absent);
  EXPECT_EQ(objects.size(), 1) << "the probe deletes its object";
  serve(rule, "&conditional_put=strict");
  EXPECT_EQ(put("1", {.condition = Condition::absent}).error().code(), Code::unsupported);
  EXPECT_TRUE(objects.empty());
}

TEST_F(DialectTest, a_refusal_for_another_reason_keeps_the_conditions) {
  serve([](const Asked& asked) { return asked.body == "odd" ? refuse(501) : Response(); });
  EXPECT_EQ(put("odd", {.condition = Condition::absent}).error().code(), Code::unsupported);
  EXPECT_TRUE(store->capabilities().put_if_absent);
}

TEST_F(DialectTest, the_first_marker_exposes_ignored_conditions) {
  ignores_conditions = true;
  serve(no_rule);
  EXPECT_TRUE(put_marker());
  EXPECT_FALSE(store->capabilities().put_if_match);
  expect_working_conditions();
}

TEST_F(DialectTest, etags_get_quotes_where_the_service_needs_them) {
  serve([](const Asked& asked) {
    const bool is_bare = !asked.headers.find("if-match").value_or("\"").starts_with('"');
    return is_bare ? refuse(400) : Response();
  });
  expect_working_conditions();
  EXPECT_TRUE(store->capabilities().put_if_match);
}

TEST_F(DialectTest, google_gets_generation_preconditions_without_amazon_headers) {
  extra = {{"x-guploader-uploadid", "u"}, {"x-goog-generation", "7"}};
  serve(no_rule, "&conditional_put=strict");
  const std::string etag = put("1").value().etag;
  EXPECT_TRUE(replace(etag, "2"));
  EXPECT_EQ(transport.asked.back().header("x-goog-if-generation-match"), "7");
  for (const auto& [name, value] : transport.asked.back().headers.fields()) {
    EXPECT_FALSE(name.starts_with("x-amz-") || value.contains("x-amz-")) << name;
  }
  EXPECT_EQ(replace(etag, "3").error().code(), Code::precondition_failed);
  EXPECT_TRUE(put_marker());
  EXPECT_EQ(transport.asked.back().header("x-goog-if-generation-match"), "0");
}

TEST_F(DialectTest, a_bucket_that_needs_checksums_gets_them_after_one_refusal) {
  serve([](const Asked& asked) {
    const bool has_sum = asked.headers.find("content-md5") || asked.headers.find("x-amz-trailer");
    if (!has_sum) return Response(refuse(400, "Content-MD5 is required"));
    return asked.body.size() > kMiB ? Response(refuse(507)) : Response();
  });
  EXPECT_TRUE(put("1"));
  EXPECT_TRUE(put("2"));
  EXPECT_EQ(put(std::string(9 * kMiB, 'x')).error().code(), Code::no_space);
  ASSERT_EQ(transport.asked.size(), 4);
  EXPECT_EQ(transport.asked[2].header("content-md5"), to_base64(md5(as_bytes(std::string("2")))));
  EXPECT_EQ(transport.asked[3].header("x-amz-trailer"), "x-amz-checksum-crc32c");
}

TEST_F(DialectTest, a_decompressed_object_is_requested_again_as_stored) {
  serve([](const Asked& asked) {
    const bool decodes = asked.method == "GET" && !asked.headers.find("accept-encoding");
    return decodes ? Response({.body = "decoded"}) : Response();
  });
  EXPECT_TRUE(put("stored"));
  EXPECT_EQ(get().value(), "stored");
  EXPECT_FALSE(transport.asked.back().header("authorization").contains("accept-encoding"));
}

TEST_F(DialectTest, an_etag_from_kms_is_the_md5_or_does_not_look_like_one) {
  salt = "key";
  extra = {{"x-amz-server-side-encryption", "aws:kms"}};
  serve(no_rule);
  expect_working_conditions();
  EXPECT_EQ(head()->etag, "opaque-" + hex_md5("3key"));
  const std::string etag = hex_md5("known");
  EXPECT_EQ(put("known", {.content_etag = etag}).value().etag, etag);
  EXPECT_EQ(head()->etag, etag);
  EXPECT_TRUE(head()->metadata.user.empty());
  EXPECT_TRUE(replace(etag, "next"));
  EXPECT_TRUE(store->capabilities().put_if_match);
}

TEST_F(DialectTest, a_first_overwrite_in_a_kms_bucket_keeps_the_conditions) {
  salt = "key";
  extra = {{"x-amz-server-side-encryption", "aws:kms"}};
  serve(no_rule);
  ASSERT_TRUE(put("teaches the dialect"));
  const std::string etag = put("known", {.content_etag = hex_md5("known")}).value().etag;
  // After a restart, the store does not know yet that this ETag needs a translation.
  open("s3://buck/?endpoint=http://h:1", [this](const Asked& asked) {
    ScriptedResponse response = execute(asked);
    if (response.status < 300) response.headers.push_back(extra.front());
    return response;
  });
  EXPECT_TRUE(replace(etag, "next"));
  EXPECT_TRUE(has_condition(transport.asked.back()));
  EXPECT_TRUE(store->capabilities().put_if_match);
}

TEST_F(DialectTest, the_recorded_etag_leaves_the_metadata_of_the_coding_layer_alone) {
  const std::string etag = hex_md5("coded");
  const PutOptions options{.metadata = {.user = {{"godwit-etag", hex_md5("plain")}}},
                           .content_etag = etag};
  for (const char* kind : {"", "&etag=opaque"}) {
    serve(no_rule, kind);
    ASSERT_TRUE(put("coded", options));
    EXPECT_EQ(head()->etag, etag) << kind;
    EXPECT_EQ(head()->metadata.user, options.metadata.user) << kind;
  }
}

}  // namespace
}  // namespace godwit::s3
