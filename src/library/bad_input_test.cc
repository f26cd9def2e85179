// Tests with unusable directories, and with targets that lose data or never respond.
#include <openssl/md5.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <map>

#include "base/percent.h"
#include "godwit/replication_manager.h"
#include "support/http_peer.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

/// Makes this thread and its children open files as the user `nobody`, so that permissions also
/// apply when the test runs as root.
class AsNobody {
 public:
  AsNobody() {
    if (::geteuid() == 0) ::setfsuid(65534);
  }
  AsNobody(AsNobody&&) = delete;
  ~AsNobody() { ::setfsuid(::geteuid()); }
};

class BadInput : public StoreTest {
 protected:
  void make_writable(const std::string& directory, bool writable) const {
    using fs::perms;
    const perms bits = perms::owner_read | perms::owner_exec | perms::others_read |
                       perms::others_exec | (writable ? perms::owner_write : perms::none);
    fs::permissions(path(directory), bits);
    for (const auto& entry : fs::recursive_directory_iterator(path(directory))) {
      fs::permissions(entry.path(), bits);
    }
  }
  [[nodiscard]] Error refused() const {
    auto opened = ReplicatedStore::open(config_);
    return opened ? Error(Code::internal, "the open succeeded unexpectedly")
                  : std::move(opened).error();
  }
  [[nodiscard]] Error refused_to_nobody() const {
    const AsNobody nobody;
    return refused();
  }
};

TEST_F(BadInput, a_data_dir_that_cannot_be_written_is_refused) {
  fs::create_directories(path("data"));
  make_writable("data", false);
  // Opening resets the mode of a data_dir that the user owns. Without root, the test cannot create
  // a directory of another user, so the test uses a data_dir that cannot be created.
  if (::geteuid() != 0) config_.data_dir = path("data/new");
  const Error error = refused_to_nobody();
  EXPECT_EQ(error.code(), Code::permission_denied) << error.to_string();
  EXPECT_NE(error.to_string().find("data_dir"), std::string::npos) << error.to_string();
  make_writable("data", true);
  open();
  EXPECT_TRUE(store_->put("k", "1"));
}

TEST_F(BadInput, a_catalog_that_cannot_be_written_is_refused_and_left_as_it_is) {
  open();
  ASSERT_TRUE(store_->pause("b"));
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(store_->close(0s));
  store_.reset();
  // The unprivileged user must own data_dir, or the open would fail for the wrong reason.
  if (::geteuid() == 0) {
    ASSERT_EQ(::chown(path("data").c_str(), 65534, 65534), 0);
  }
  for (const auto& entry : fs::recursive_directory_iterator(path("data"))) {
    fs::permissions(entry.path(), fs::perms::all);
  }
  make_writable("data/catalog-g-p", false);
  const Error error = refused_to_nobody();
  EXPECT_EQ(error.code(), Code::permission_denied) << error.to_string();
  EXPECT_NE(error.to_string().find("data/catalog-g-p"), std::string::npos) << error.to_string();
  make_writable("data/catalog-g-p", true);
  open();
  resume("b");
  EXPECT_EQ(body_in_b("k"), "1") << "the target's backlog is delivered";
}

/// A file system of a few MiB. Absent if the process may not mount file systems.
class SmallDisk {
 public:
  explicit SmallDisk(std::string at) : at_(std::move(at)), is_there_(mount_at(at_)) {}
  SmallDisk(SmallDisk&&) = delete;
  ~SmallDisk() {
    if (is_there_) ::umount2(at_.c_str(), MNT_DETACH);
  }
  [[nodiscard]] bool is_there() const { return is_there_; }
  /// Uses up all free space except `spare`.
  void fill(std::uintmax_t spare) const {
    const std::string block(4096, 'x');
    std::ofstream ballast(at_ + "/ballast", std::ios::binary | std::ios::app);
    while (fs::space(at_).available > spare && ballast.write(block.data(), 4096).flush()) {
    }
  }
  void clear() const { fs::remove(at_ + "/ballast"); }

 private:
  static bool mount_at(const std::string& at) {
    fs::create_directories(at);
    return ::mount("tmpfs", at.c_str(), "tmpfs", 0, "size=64m") == 0;
  }

  std::string at_;
  bool is_there_;
};

TEST_F(BadInput, a_full_catalog_rejects_writes_keeps_acknowledged_data_and_recovers) {
  const SmallDisk disk(path("data"));
  if (!disk.is_there()) GTEST_SKIP() << "needs the right to mount a tmpfs";
  open();
  ASSERT_TRUE(store_->put("before", "1"));
  ASSERT_TRUE(store_->close(0s));
  store_.reset();
  // Leave little space before opening, or the write-ahead log would preallocate room for writes.
  disk.fill(kMiB);
  open();
  ASSERT_TRUE(store_->pause("b"));
  ASSERT_TRUE(store_->put("before", "2"));
  Result<Receipt> refused = fail(Error(Code::internal, "every write was accepted"));
  int taken = 0;
  const std::string folders = std::string(200, 'x') + "/" + std::string(200, 'y') + "/";
  for (int i = 0; i < 20'000; ++i) {
    disk.fill(0);  // also takes the ballast that a catalog has released
    refused = store_->put(folders + std::to_string(i), "1");
    if (!refused) break;
    ++taken;
  }
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::no_space) << refused.error().to_string();
  EXPECT_NE(refused.error().outcome(), Outcome::applied) << "the log may have the write";
  EXPECT_EQ(get("before"), "2") << "reads still work";
  disk.clear();
  ASSERT_TRUE(eventually([&] { return store_->put("after", "1").has_value(); }));
  ASSERT_TRUE(store_->resume("b"));
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  EXPECT_EQ(body_in_b("before"), "2");
  EXPECT_EQ(body_in_b("after"), "1");
  for (int i = 0; i < taken; ++i) EXPECT_EQ(body_in_b(folders + std::to_string(i)), "1") << i;
  ASSERT_TRUE(store_->close(0s));
}

TEST_F(BadInput, only_multi_primary_accepts_a_write_region_and_time) {
  open();
  for (const WriteOptions& options :
       {WriteOptions{.region = "here"}, WriteOptions{.time = WallTime()}}) {
    const Error error = store_->put("k", "1", options).error();
    EXPECT_EQ(error.code(), Code::unsupported) << error.to_string();
    EXPECT_NE(error.hint().find("multi_primary"), std::string::npos) << error.hint();
  }
}

TEST_F(BadInput, a_store_of_a_newer_format_is_refused_and_left_as_it_is) {
  config_.targets.erase(config_.targets.begin());
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(store_->close(kHangLimit));
  store_.reset();
  const auto change_format = [this](const std::string& from, const std::string& to) {
    for (const std::string store : {"p", "b"}) {
      std::ifstream file(path(store + "/.godwit/group"));
      std::string marker(std::istreambuf_iterator<char>(file), {});
      const std::size_t at = marker.find(R"("log": )" + from);
      ASSERT_NE(at, std::string::npos) << marker;
      std::ofstream(path(store + "/.godwit/group")) << marker.replace(at + 7, from.size(), to);
    }
  };
  change_format("1", "2");
  const Error error = refused();
  EXPECT_EQ(error.code(), Code::unsupported) << error.to_string();
  change_format("2", "1");
  open();
  EXPECT_EQ(get("k"), "1");
}

/// A local S3 service that responds to each PUT with 200 and the correct ETag, but stores only the
/// objects under ".godwit/".
class ForgetfulS3 {
 public:
  ForgetfulS3() : server_([this](test::Peer& peer, int) { serve(peer); }) {}
  [[nodiscard]] std::string url() const {
    return "s3://bucket?endpoint=http://127.0.0.1:" + std::to_string(server_.port()) + "&region=x";
  }
  [[nodiscard]] int forgotten() const { return forgotten_; }

 private:
  struct Kept {
    std::string bytes;
    std::string metadata;  ///< formatted as HTTP headers
  };

  void serve(test::Peer& peer) {
    for (std::string head = peer.read_head(); !head.empty(); head = peer.read_head()) {
      const std::size_t size = std::stoul("0" + header(head, "content-length"));
      const std::string body = peer.read_exactly(size);
      const std::string answer = answer_to(head, body);
      peer.write(answer);
    }
  }

  std::string answer_to(const std::string& head, const std::string& body) {
    const std::string method = head.substr(0, head.find(' '));
    std::string target = head.substr(method.size() + 1);
    target = target.substr(0, target.find(' '));
    const std::string path = target.substr(0, target.find('?'));
    const std::lock_guard lock(mutex_);
    if (method == "PUT") return put(path, head, body);
    if (target.find("list-type") != std::string::npos) return listing(target);
    if (method == "DELETE") {
      kept_.erase(path);
      return "HTTP/1.1 204 No Content\r\n\r\n";
    }
    const auto kept = kept_.find(path);
    if (kept == kept_.end()) {
      const std::string why = "<Error><Code>NoSuchKey</Code></Error>";
      return "HTTP/1.1 404 Not Found\r\nContent-Length: " + std::to_string(why.size()) +
             "\r\n\r\n" + (method == "HEAD" ? "" : why);
    }
    const auto& [bytes, metadata] = kept->second;
    return "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(bytes.size()) +
           "\r\nETag: " + etag(bytes) + "\r\nLast-Modified: Sat, 21 Nov 2026 12:00:00 GMT\r\n" +
           metadata + "\r\n" + (method == "HEAD" ? "" : bytes);
  }

  std::string put(const std::string& path, const std::string& head, const std::string& body) {
    if (kept_.contains(path) && header(head, "if-none-match") == "*")
      return "HTTP/1.1 412 Precondition Failed\r\nContent-Length: 0\r\n\r\n";
    if (path.starts_with("/bucket/.godwit/")) {
      Kept& kept = kept_[path];
      kept = {.bytes = body, .metadata = ""};
      for (std::size_t at = 0; (at = head.find("\r\nx-amz-meta-", at)) != std::string::npos;) {
        at += 2;
        kept.metadata += head.substr(at, head.find("\r\n", at) + 2 - at);
      }
    } else {
      ++forgotten_;
    }
    return "HTTP/1.1 200 OK\r\nETag: " + etag(body) + "\r\nContent-Length: 0\r\n\r\n";
  }

  std::string listing(const std::string& target) const {
    std::string xml = "<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated>";
    for (const auto& [path, kept] : kept_) {
      const std::string key = path.substr(std::string_view("/bucket/").size());
      if (!key.starts_with(parameter(target, "prefix")) || key <= parameter(target, "start-after"))
        continue;
      xml += "<Contents><Key>" + key + "</Key><Size>" + std::to_string(kept.bytes.size()) +
             "</Size><ETag>" + etag(kept.bytes) +
             "</ETag><LastModified>2026-11-21T12:00:00.000Z</LastModified></Contents>";
    }
    xml += "</ListBucketResult>";
    return "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(xml.size()) + "\r\n\r\n" + xml;
  }

  static std::string parameter(const std::string& target, const std::string& name) {
    const std::size_t at = target.find(name + "=");
    if (at == std::string::npos) return "";
    const std::size_t begin = at + name.size() + 1;
    std::string value = target.substr(begin, target.find('&', begin) - begin);
    return percent_decode(value) ? value : "";
  }

  static std::string header(const std::string& head, const std::string& name) {
    std::string lower = head;
    std::ranges::transform(lower, lower.begin(), [](unsigned char c) { return std::tolower(c); });
    const std::size_t at = lower.find("\r\n" + name + ": ");
    if (at == std::string::npos) return "";
    const std::size_t begin = at + name.size() + 4;
    return head.substr(begin, head.find("\r\n", begin) - begin);
  }

  static std::string etag(const std::string& bytes) {
    std::array<unsigned char, 16> digest{};
    std::size_t size = digest.size();
    EVP_Q_digest(nullptr, "MD5", nullptr, bytes.data(), bytes.size(), digest.data(), &size);
    std::string text = "\"";
    for (const unsigned char byte : digest) {
      text += "0123456789abcdef"[byte / 16];
      text += "0123456789abcdef"[byte % 16];
    }
    return text + "\"";
  }

  std::mutex mutex_;
  std::map<std::string, Kept> kept_;
  std::atomic<int> forgotten_ = 0;
  test::PeerServer server_;
};

class BadTarget : public BadInput {
 protected:
  BadTarget() {
    ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    config_.health_check_interval = 200ms;
  }
};

TEST_F(BadTarget, verify_detects_a_target_that_returns_200_and_stores_nothing) {
  const ForgetfulS3 forgetful;
  config_.targets[1].url = forgetful.url();
  config_.mode = Mode::sync;
  open();
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(store_->put("k" + std::to_string(i), "body"))
        << "the target acknowledges the write";
  }
  EXPECT_GE(forgetful.forgotten(), 5);
  EXPECT_TRUE(eventually([&] { return settled(); }));
  ReplicationManager manager(*store_);
  std::map<std::string, FindingKind> found;
  const auto note = [&](const Finding& finding) -> Result<void> {
    found[finding.key] = finding.kind;
    return {};
  };
  const auto report = manager.verify("b", {.level = VerifyLevel::listing}, note);
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_FALSE(report->is_consistent());
  EXPECT_EQ(report->missing, 5U) << to_json(*report);
  EXPECT_EQ(found.size(), 5U);
  EXPECT_TRUE(manager.verify("a")->is_consistent()) << "the other target is complete";
}

TEST_F(BadTarget, a_hung_target_does_not_block_other_targets) {
  test::PeerServer silent([](test::Peer& peer, int) { peer.wait_for_close(); });
  config_.targets[1].url =
      "s3://bucket?endpoint=http://127.0.0.1:" + std::to_string(silent.port()) + "&region=x";
  for (ReplicaTarget& target : config_.targets) target.sync_timeout = 500ms;
  config_.health_check_timeout = 200ms;
  config_.call_timeout = test::kNever;  // the synchronous write must not wait for its timeout
  auto opened = ReplicatedStore::open(config_);
  ASSERT_TRUE(opened) << opened.error().to_string();
  store_ = *std::move(opened);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(store_->put("k" + std::to_string(i), "1"));
  ASSERT_TRUE(eventually([&] { return status("a").caught_up; })) << "the other target catches up";
  ASSERT_TRUE(eventually([&] { return status("b").health == Health::unhealthy; })) << diagnostics();
  EXPECT_FALSE(status("b").caught_up);
  EXPECT_GT(status("b").lag, 0s);
  const auto refused = store_->put("k", "0", {.mode = Mode::sync});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().outcome(), Outcome::not_applied);
  ASSERT_TRUE(store_->put("k", "1", {.mode = Mode::semi_sync}));
  EXPECT_EQ(get("k", {.preference = ReadPreference::any}), "1");
  ASSERT_TRUE(eventually([&] { return get("k", {.from = "a"}) == "1" && status("a").caught_up; }));
  const auto left = store_->close(100ms);
  ASSERT_TRUE(left);
  ASSERT_EQ(left->backlogs.size(), 1U);
  EXPECT_EQ(left->backlogs[0].target, "b");
}

}  // namespace
}  // namespace godwit
