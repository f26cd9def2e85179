#include <gtest/gtest.h>

#include "store/apart.h"
#include "store/etag.h"
#include "store/permissions.h"
#include "store/registry.h"
#include "world/real/real_world.h"

namespace godwit {
namespace {

TEST(StorePlaces, overlap_if_equal_or_nested) {
  const auto at = [](const std::string& place) { return StoreIdentity{.location = place}; };
  EXPECT_TRUE(check_apart(at("file:/x/"), at("file:/y/")));
  EXPECT_TRUE(check_apart(at("file:/x/"), at("file:/xy/")));
  EXPECT_FALSE(check_apart(at("file:/x/"), at("file:/x/")));
  EXPECT_FALSE(check_apart(at("file:/x/"), at("file:/x/y/")));
  EXPECT_FALSE(check_apart(at("file:/x/y/"), at("file:/x/")));
}

TEST(StoreUrl, reads_every_form) {
  const StoreSpec s3 = parse_store_url("s3://b/p/q r?endpoint=http://h:1&region=x", "/w").value();
  EXPECT_EQ(s3.name, "b");
  EXPECT_EQ(s3.prefix, "p/q r");
  EXPECT_EQ(s3.options.at("endpoint"), "http://h:1");
  EXPECT_EQ(parse_store_url("file:///a/./b/../c", "/w")->prefix, "/a/c");
  EXPECT_EQ(parse_store_url("x/y", "/w")->prefix, "/w/x/y");
  EXPECT_EQ(parse_store_url("memory:m", "/w")->name, "m");
  const StoreSpec rocksdb = parse_store_url("rocksdb:///a/./b//p/q", "/w").value();
  EXPECT_EQ(rocksdb.name, "/a/b");
  EXPECT_EQ(rocksdb.prefix, "p/q");
  const StoreSpec database = parse_store_url("postgres://me@a:1,b:2/db/p/q", "/w").value();
  EXPECT_EQ(database.name, "me@a:1,b:2/db");
  EXPECT_EQ(database.prefix, "p/q");
  EXPECT_EQ(database.to_url(), "postgres://me@a:1,b:2/db/p/q");
  EXPECT_EQ(parse_store_url("postgres://[::1]:5432/db", "/w")->name, "[::1]:5432/db");
}

TEST(StoreUrl, a_database_url_has_a_server_and_a_database_but_no_password) {
  for (const char* url : {"postgres://", "postgres:///db", "postgres://h", "postgres://h/",
                          "postgres://me@/db", "postgres://me:secret@h/db"}) {
    const auto spec = parse_store_url(url, "/w");
    ASSERT_FALSE(spec) << url;
    EXPECT_EQ(spec.error().code(), Code::invalid_argument);
    EXPECT_EQ(spec.error().to_string().find("secret@"), std::string::npos);
  }
}

TEST(StoreUrl, takes_keys_literally) {
  for (const char* key : {"a%20b", "100%.txt", "what?.txt", "page?id=3&x=4", "a+b&c#d", "a//b",
                          "/a", "x?", "a?b?c=d", "./a/../b"}) {
    EXPECT_EQ(parse_store_url(std::string("s3://b/") + key, "/w")->prefix, key);
    const auto with_options =
        parse_store_url(std::string("s3://b/") + key + "?region=x&endpoint=http://h/%3F", "/w");
    EXPECT_EQ(with_options->prefix, key);
    EXPECT_EQ(with_options->options.at("endpoint"), "http://h/?");
    EXPECT_EQ(parse_store_url(std::string("rocksdb:///d//") + key, "/w")->prefix, key);
  }
  EXPECT_EQ(parse_store_url("file:///a%20b/what?.d?fsync=never", "/w")->prefix, "/a%20b/what?.d");
}

TEST(StoreUrl, a_trailing_question_mark_escapes_a_key_that_ends_like_options) {
  EXPECT_EQ(parse_store_url("s3://b/a?region=x", "/w")->prefix, "a");
  for (const std::string key : {"a?region=x", "a?region=x?", "a?x=1&etag=2"}) {
    EXPECT_TRUE(needs_closing(key));
    EXPECT_EQ(parse_store_url("s3://b/" + key + "?", "/w")->prefix, key);
    EXPECT_EQ(parse_store_url("s3://b/" + key + "??sse=y", "/w")->prefix, key);
  }
  EXPECT_FALSE(needs_closing("what?.txt?"));
}

TEST(StoreUrl, a_misspelt_option_is_not_treated_as_a_key) {
  EXPECT_EQ(parse_store_url("s3://b/p?endpiont=h", "/w")->prefix, "p");
  EXPECT_FALSE(parse_store_url("s3://b/p?oops&secret_key=hunter2", "/w"));
  EXPECT_FALSE(parse_store_url("s3://b/p?encryption_key_file", "/w")) << "a value is missing";
  EXPECT_FALSE(parse_store_url("/backup/p?encryption_key_file=/k", "/w"));
}

TEST(StoreUrl, round_trips_through_printing) {
  for (const char* url : {"s3://b/p%20q?endpoint=http://h:1", "file:///a%3Fb", "memory:m",
                          "rocksdb:///a%3Fb", "rocksdb:///a//p%3Fq//r", "rocksdb:///.//p",
                          "s3://b/a?region=x??sse=y", "file:///a?fsync=x?"}) {
    const StoreSpec spec = parse_store_url(url, "/w").value();
    const StoreSpec again = parse_store_url(spec.to_url(), "/").value();
    EXPECT_EQ(again.name + "|" + again.prefix, spec.name + "|" + spec.prefix) << url;
    EXPECT_EQ(again.options, spec.options) << url;
  }
}

TEST(StoreUrl, rejects_invalid_urls) {
  for (const char* url :
       {"", "s3:b", "s3://", "file://rel", "memory:", "rocksdb://rel", "rocksdb:/a", "s3://b?x",
        "s3://b?a=1&a=2", "s3://b?endpoint=%zz", "s3://user:pw@b/"}) {
    const auto spec = parse_store_url(url, "/w");
    ASSERT_FALSE(spec) << url;
    EXPECT_EQ(spec.error().code(), Code::invalid_argument);
  }
}

TEST(StoreUrl, errors_do_not_print_secrets) {
  for (const char* url : {"s3://KEY:hunter2@bucket/", "s3://KEY:hun/ter2@bucket/p?x",
                          "s3://b?oops&secret_key=hunter2", "postgres://u:hunter2@h:x/d",
                          "s3://b?password=hunter2&password=hunter2"}) {
    const auto spec = parse_store_url(url, "/w");
    ASSERT_FALSE(spec) << url;
    const std::string text = spec.error().to_string();
    EXPECT_EQ(text.find("hunter2"), std::string::npos) << text;
    EXPECT_EQ(text.find("ter2"), std::string::npos) << text;
  }
}

TEST(StoreUrl, rejects_secrets_with_a_hint) {
  const auto spec = parse_store_url("s3://b?secret_key=abc", "/w");
  ASSERT_FALSE(spec);
  EXPECT_NE(spec.error().to_string().find("AWS_SECRET_ACCESS_KEY"), std::string::npos);
  EXPECT_EQ(spec.error().to_string().find("abc"), std::string::npos);
}

TEST(StoreRegistry, names_the_nearest_match) {
  RealWorld world;
  StoreRegistry registry;
  registry.add({.scheme = "s3", .description = {}, .options = {{.name = "endpoint"}}, .open = {}});
  const auto scheme = registry.open(world, {.scheme = "s4"});
  EXPECT_NE(scheme.error().to_string().find("did you mean 's3'?"), std::string::npos);
  StoreSpec spec{.scheme = "s3"};
  spec.options["endpiont"] = "x";
  const auto option = registry.open(world, spec);
  EXPECT_NE(option.error().to_string().find("did you mean 'endpoint'?"), std::string::npos);
}

TEST(OptionReader, defaults_to_the_first_choice) {
  const std::vector<OptionInfo> table = {{.name = "fsync", .choices = {"always", "never"}}};
  StoreSpec spec;
  EXPECT_EQ(OptionReader(spec, table).choice("fsync"), "always");
  spec.options["fsync"] = "never";
  EXPECT_EQ(OptionReader(spec, table).choice("fsync"), "never");
  spec.options["fsync"] = "nevre";
  const auto mistyped = OptionReader(spec, table).choice("fsync");
  ASSERT_FALSE(mistyped);
  EXPECT_NE(mistyped.error().to_string().find("did you mean 'never'?"), std::string::npos);
}

TEST(ContentEtag, accepts_only_the_two_formats) {
  const std::string md5 = "900150983cd24fb0d6963f7d28e17f72";
  EXPECT_EQ(ContentEtag::parse(md5)->parts, 0);
  EXPECT_EQ(ContentEtag::parse(md5 + "-17")->parts, 17);
  for (const std::string& other :
       {std::string(), md5 + "-", md5 + "-0", md5 + "-x", md5 + "-1-2", md5 + "x", md5.substr(1)}) {
    EXPECT_FALSE(ContentEtag::parse(other)) << other;
  }
}

TEST(ContentEtag, composes_as_s3_does) {
  // md5(md5("a") + md5("b")), computed with coreutils.
  const std::vector<std::string> parts = {"0cc175b9c0f1b6a831c399e269772661",
                                          "92eb5ffee6ae2fec3ad71c777531578f"};
  EXPECT_EQ(compose_etag(parts), "96e024ba2074fe77e8e965ba43a704be-2");
}

TEST(Permissions, a_new_version_keeps_the_existing_mode_but_is_no_wider_than_its_source) {
  struct Case {
    std::uint32_t replaced, source, wanted;
  };
  for (const auto& [replaced, source, wanted] : {Case{0644, 0644, 0644},
                                                 {0600, 0644, 0600},  // the target stays private
                                                 {0644, 0600, 0600},  // the source became private
                                                 {0640, 0644, 0640},
                                                 {0644, 0755, 0755},  // source became executable
                                                 {0600, 0755, 0700},
                                                 {0755, 0644, 0644},
                                                 {0711, 0711, 0711},
                                                 {0755, 0400, 0600}}) {
    const Permissions found{.mode = replaced, .owner = 1, .group = 2};
    const Permissions given = replacing(found, {.mode = source, .owner = 3, .group = 4});
    EXPECT_EQ(given.mode, wanted) << std::oct << replaced << " " << source;
    EXPECT_EQ(given.owner, 1);
    EXPECT_EQ(given.group, 2);
    EXPECT_EQ(replacing(given, {.mode = source}).mode, given.mode) << "the mode is stable";
  }
}

}  // namespace
}  // namespace godwit
