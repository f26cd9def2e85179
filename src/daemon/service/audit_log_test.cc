#include "daemon/common/audit_log.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "daemon/common/access_log.h"
#include "support/sim/sim_world.h"

namespace godwit::daemon {
namespace {

class AuditLogTest : public testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  AuditLogTest() { restart(); }

  void restart() { log_.emplace(world_).open({"/data/audit_log", kMiB, "a"}); }
  /// Returns the key, or the prefix with a star, of each record found.
  Texts subjects(const AuditQuery& query) {
    Texts all;
    for (const AuditPage page = log_->search(query).value(); const AuditRecord& each : page.records)
      all.push_back(each.prefix ? *each.prefix + "*" : each.key);
    return all;
  }
  std::map<std::string, Bytes> files() {
    std::map<std::string, Bytes> sizes;
    for (const auto entries = world_.disk().list("/data/audit_log").value();
         const DirectoryEntry& entry : entries) {
      const std::string path = "/data/audit_log/" + entry.name;
      sizes[path] = world_.disk().stat(path).value().size;
    }
    return sizes;
  }

  SimWorld world_{1};
  std::optional<AuditLog> log_;
};

TEST_F(AuditLogTest, a_key_matches_itself_and_the_changes_of_its_prefixes) {
  const std::string hostile = R"(b/"\,"time_us":1,)" + std::string("\n");
  for (const std::string key : {"b/k", "b/k2", "c/k"}) log_->add({.key = key});
  log_->add({.kind = AuditKind::deletion, .key = hostile});
  for (const char* const prefix : {"b/", "b/k/", "c/"}) log_->add({.prefix = prefix});
  log_->add({.operation = "reload"});
  EXPECT_EQ(subjects({.key = "b/k"}), (Texts{"b/*", "b/k"}));
  EXPECT_EQ(subjects({.key = hostile}), (Texts{"b/*", hostile}));
  EXPECT_EQ(subjects({.prefix = "b/k"}), (Texts{"b/k/*", "b/*", "b/k2", "b/k"}));
  EXPECT_EQ(subjects({.kind = AuditKind::deletion}), Texts{hostile});
  EXPECT_EQ(subjects({}).size(), 8U);
}

TEST_F(AuditLogTest, a_search_selects_by_client_and_by_group) {
  log_->add({.group = "g", .key = "1", .access_key = "app"});
  log_->add({.group = "g2", .key = "2", .details = R"("access_key":"app")", .access_key = "app2"});
  log_->add({.key = "3", .access_key = "operate login", .person = "app"});
  EXPECT_EQ(subjects({.access_key = "app"}), (Texts{"3", "1"}));
  EXPECT_EQ(subjects({.group = "g"}), (Texts{"3", "1"}));
}

TEST_F(AuditLogTest, pages_return_each_record_once) {
  for (int i = 0; i < 25; ++i)
    log_->add(
        {.kind = i % 3 == 0 ? AuditKind::write : AuditKind::deletion, .key = fmt::to_string(i)});
  AuditQuery query{.limit = 4};
  int expected = 25;
  for (bool has_more = true; has_more;) {
    const AuditPage page = log_->search(query).value();
    for (const AuditRecord& record : page.records)
      ASSERT_EQ(record.key, fmt::to_string(--expected));
    has_more = page.has_more;
    query.before = page.records.back().time;
  }
  EXPECT_EQ(expected, 0);
  EXPECT_EQ(subjects({.since = *query.before + std::chrono::microseconds(23)}),
            (Texts{"24", "23"}));
}

TEST_F(AuditLogTest, a_flood_evicts_only_its_own_kind_and_stays_within_the_size) {
  log_->add({.kind = AuditKind::deletion, .key = "deleted"});
  log_->add({.kind = AuditKind::admin, .key = "changed"});
  for (int i = 0; i < 3000; ++i) {
    for (const AuditKind kind : {AuditKind::write, AuditKind::refused})
      log_->add(
          {.kind = kind, .key = fmt::format("flood/{}", i), .details = std::string(200, 'x')});
    if (i % 1000 == 999) ASSERT_TRUE(log_->flush());
  }
  Bytes total = 0;
  for (const auto& [path, size] : files()) total += size;
  EXPECT_LE(total, kMiB / 4 + kMiB / 8 + kKiB);
  EXPECT_GE(total, kMiB / 4);

  restart();
  EXPECT_EQ(subjects({.key = "deleted"}).size() + subjects({.key = "changed"}).size(), 2U);
  EXPECT_TRUE(subjects({.key = "flood/0"}).empty());
  // The stated reach is that of the oldest record that remains.
  const AuditPage writes = log_->search({.kind = AuditKind::write, .limit = 1000}).value();
  ASSERT_FALSE(writes.has_more);
  const std::vector<WallTime>& since = writes.nodes.at(0).since;
  EXPECT_EQ(since.at(std::to_underlying(AuditKind::write)), writes.records.back().time);
  EXPECT_LT(since.at(std::to_underlying(AuditKind::deletion)), writes.records.back().time);
}

TEST_F(AuditLogTest, a_full_buffer_drops_records_and_every_search_says_so) {
  const std::string details(2 * kKiB, 'x');
  const std::size_t capacity = AuditLog::kMaxBuffered / (sizeof(AuditRecord) + details.size());
  for (std::size_t i = 0; i < capacity + 7; ++i)
    log_->add({.kind = AuditKind::write, .details = details});
  log_->add({.kind = AuditKind::deletion, .key = "k"});
  EXPECT_EQ(log_->flush().error().code(), Code::limit_exceeded);
  restart();
  const AuditPage page = log_->search({.key = "k"}).value();
  ASSERT_EQ(page.records.size(), 2U);
  EXPECT_EQ(page.records[0].dropped + page.records[1].dropped, 7U);
}

TEST_F(AuditLogTest, records_wait_for_a_failing_disk) {
  ASSERT_TRUE(world_.disk().make_directory("/data", godwit::Access::owner_only));
  ASSERT_TRUE(append_to_file(world_.disk(), "/data/audit_log", "a file is in the way"));
  for (const char* const key : {"1", "2"}) {
    log_->add({.key = key});
    EXPECT_FALSE(log_->flush());
    EXPECT_TRUE(log_->is_due());
  }
  ASSERT_TRUE(world_.disk().remove_file("/data/audit_log"));
  EXPECT_EQ(subjects({}), (Texts{"2", "1"}));
  EXPECT_FALSE(log_->is_due());
}

TEST_F(AuditLogTest, a_line_that_was_cut_short_does_not_hide_the_next) {
  ASSERT_TRUE(log_->flush());
  for (const auto& [path, size] : files())
    ASSERT_TRUE(append_to_file(world_.disk(), path, R"({"key":"k","time_us":5,"ti)"));
  restart();
  log_->add({.key = "k"});
  EXPECT_EQ(subjects({.key = "k"}), Texts{"k"});
}

}  // namespace
}  // namespace godwit::daemon
