// Tests kv::postgres against the server at $GODWIT_TEST_POSTGRES.
#include "kv/postgres/postgres_database.h"

#include <future>

#include "support/database_contract.h"

namespace godwit::kv::postgres {
namespace {

PostgresDatabase::Options options_for(const std::string& name) {
  const char* const url = std::getenv("GODWIT_TEST_POSTGRES");
  return {.url = url == nullptr ? "" : url,
          .claim = {.name = name, .token = std::int64_t{1} + std::random_device()()}};
}

class PostgresEngine final : public Engine {
 public:
  Result<std::unique_ptr<Database>> open(const std::string& name,
                                         const DatabaseOptions& /*options*/) override {
    return PostgresDatabase::open(options_for(name));
  }
};

INSTANTIATE_TEST_SUITE_P(Engines, DatabaseContract,
                         testing::Values(EngineCase{
                             "postgres", [] { return std::make_unique<PostgresEngine>(); }}),
                         [](const auto& param) { return param.param.name; });

class PostgresFaults : public testing::Test {
 protected:
  Result<std::unique_ptr<PostgresDatabase>> open() {
    PostgresDatabase::Options options = options_for(name_);
    options.stop = stop_.get_token();
    return PostgresDatabase::open(options);
  }
  pq::QueryResult sql(const std::string& text) { return admin_->run({text}, kMaxSilence).value(); }
  void disconnect_owner() {
    sql("select pg_terminate_backend(pid, 5000) from pg_locks where locktype = 'advisory'");
  }
  /// Starts a write, and ends its session after the commit but before the response.
  std::future<Result<void>> write_and_lose_response(const Batch& batch) {
    set_standbys("missing");
    // The setting takes effect with a delay, so write until a commit waits for the standby.
    for (;;) {
      auto written = std::async([this, batch] { return owner_->write(batch, Durability::now); });
      while (written.wait_for(std::chrono::milliseconds(10)) == std::future_status::timeout) {
        if (end_waiting_commit()) return written;
      }
    }
  }
  bool end_waiting_commit() {
    return sql("select pg_terminate_backend(pid, 5000) from pg_stat_activity where wait_event = "
               "'SyncRep'")
               .rows() > 0;
  }
  void set_standbys(const std::string& names) {
    sql("alter system set synchronous_standby_names = '" + names + "'");
    sql("select pg_reload_conf()");
  }

  const std::string name_ = testing::UnitTest::GetInstance()->current_test_info()->name();
  std::stop_source stop_;
  std::unique_ptr<pq::Connection> admin_ =
      connect(parameters_of(options_for("").url).value()).value();
  std::unique_ptr<PostgresDatabase> owner_ = open().value();
};

TEST_F(PostgresFaults, a_new_owner_fences_the_reads_and_writes_of_a_disconnected_owner) {
  ASSERT_TRUE(owner_->write(batch_of({{"a", "1"}, {"b", "1"}}), Durability::now));
  disconnect_owner();
  const auto successor = open().value();
  EXPECT_EQ(successor->inherited().token, owner_->position().token);
  Batch late = batch_of({{"a", "2"}});
  late.erase("b");
  EXPECT_EQ(owner_->write(late, Durability::now).error().code(), Code::precondition_failed);
  EXPECT_EQ(owner_->get("a").error().code(), Code::precondition_failed);
  EXPECT_FALSE(owner_->drop());
  EXPECT_EQ(successor->scan({}).value(), (std::vector<Row>{{"a", "1"}, {"b", "1"}}));
}

TEST_F(PostgresFaults, a_reconnected_owner_keeps_its_catalog) {
  disconnect_owner();
  EXPECT_TRUE(owner_->write(batch_of({{"a", "1"}}), Durability::now));
  EXPECT_EQ(open().error().code(), Code::precondition_failed);
}

TEST_F(PostgresFaults, a_server_that_has_lost_a_commit_is_refused) {
  ASSERT_TRUE(owner_->write(batch_of({{"a", "1"}}), Durability::now));
  sql("update @schema@.godwit_catalogs set commits = commits - 1 where name = '" + name_ + "'");
  EXPECT_EQ(owner_->scan({}).error().code(), Code::corrupted);
  EXPECT_EQ(owner_->write({}, Durability::now).error().code(), Code::corrupted);
}

TEST_F(PostgresFaults, a_commit_without_a_response_is_repeated_until_a_standby_confirms_it) {
  auto written = write_and_lose_response(batch_of({{"a", "1"}}));
  while (!end_waiting_commit()) {
    ASSERT_EQ(written.wait_for(std::chrono::milliseconds(10)), std::future_status::timeout);
  }
  set_standbys("");
  EXPECT_TRUE(written.get());
  EXPECT_TRUE(owner_->write(batch_of({{"b", "1"}}), Durability::now));
  EXPECT_EQ(owner_->scan({}).value(), (std::vector<Row>{{"a", "1"}, {"b", "1"}}));
}

TEST_F(PostgresFaults, an_abandoned_commit_is_never_visible_and_never_followed) {
  stop_.request_stop();
  EXPECT_EQ(write_and_lose_response(batch_of({{"a", "1"}})).get().error().outcome(),
            Outcome::unknown);
  set_standbys("");
  EXPECT_FALSE(owner_->get("a"));
  EXPECT_FALSE(owner_->write({}, Durability::now));
}

TEST_F(PostgresFaults, the_tables_of_a_newer_release_are_refused) {
  owner_.reset();
  sql("insert into @schema@.godwit_schema values (999)");
  EXPECT_EQ(open().error().code(), Code::unsupported);
  sql("delete from @schema@.godwit_schema where version = 999");
}

}  // namespace
}  // namespace godwit::kv::postgres
