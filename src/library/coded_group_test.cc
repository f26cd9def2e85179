// Tests a compressed and encrypted target through reads, failover and failback.

#include "support/random_bytes.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

class CodedGroup : public StoreTest {
 protected:
  CodedGroup() {
    fs::create_directories(root_);
    std::ofstream(path("keys")) << "k1 AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n";
    fs::permissions(path("keys"), fs::perms(0600));
    config_.targets = {
        {.name = "b",
         .url = "file://" + path("b") + "?compression=zstd&encryption_key_file=" + path("keys"),
         .region = "far"}};
  }
  static std::string text_of(std::size_t size, char kind) {
    std::string text;
    while (text.size() < 100'000) text += "line " + std::to_string(text.size() % 977) + kind + "\n";
    while (text.size() < size) text += text;
    text.resize(size);
    return text;
  }
  void put(const std::string& key, const std::string& body) {
    const auto receipt = store_->put(key, body);
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
    bodies_[key] = body;
  }
  void expect_all(ReadPreference preference) {
    for (const auto& [key, body] : bodies_) {
      EXPECT_TRUE(get(key, {.preference = preference}) == body) << key;
    }
  }

  std::map<std::string, std::string> bodies_;
};

// Elements: C17
TEST_F(CodedGroup, reads_failover_and_failback_work_with_small_and_large_bodies) {
  open();
  put("small", "attack at dawn");
  put("text", text_of(3'000'000, 'a'));
  put("large", text_of(21'000'000, 'b'));
  put("noise", test::random_bytes(17'000'000, 1));
  EXPECT_EQ(body_in_b("small").find("dawn"), std::string::npos);
  EXPECT_LT(body_in_b("text").size(), 500'000U);
  EXPECT_LT(body_in_b("large").size(), 5'000'000U);
  EXPECT_EQ(body_in_b("large").find("line"), std::string::npos);
  expect_all(ReadPreference::secondary);
  const auto moved = store_->move_primary({.to = "b"});
  ASSERT_TRUE(moved) << moved.error().to_string();
  put("small", "attack at noon");
  put("after", text_of(19'000'000, 'c'));
  EXPECT_EQ(body_in_b("after").find("line"), std::string::npos);
  expect_all(ReadPreference::primary);
  expect_all(ReadPreference::secondary);
  reopen();
  const auto back = store_->move_primary({.to = "p"});
  ASSERT_TRUE(back) << back.error().to_string();
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  expect_all(ReadPreference::primary);
  expect_all(ReadPreference::secondary);
}

TEST_F(CodedGroup, does_not_open_without_its_keys_and_says_which_file) {
  fs::permissions(path("keys"), fs::perms(0644));
  EXPECT_NE(refusal().find(path("keys") + " is readable by other users"), std::string::npos)
      << refusal();
  config_.targets[0].url = "file://" + path("b") + "?compression=zst";
  EXPECT_NE(refusal().find("'zst' is not a value of option 'compression'"), std::string::npos)
      << refusal();
}

}  // namespace
}  // namespace godwit
