#include "godwit/async.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <set>

#include "godwit/replication_manager.h"
#include "library/map_store_test.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

class Async : public StoreTest {
 protected:
  ~Async() override { store_.reset(); }

  /// Starts `work` on `io_`, which has yet to run. `into` receives the result.
  template <class Work, class T>
  void begin(Work work, std::optional<Result<T>>& into, std::stop_token stop = {}) {
    const auto done = [&into](const std::exception_ptr& thrown, Result<T> result) {
      EXPECT_FALSE(thrown);
      into = std::move(result);
    };
    async(boost::asio::bind_executor(io_, done), std::move(work), std::move(stop));
  }
  /// Runs `io_` on this thread until `holds` returns true.
  bool run_until(const std::function<bool()>& holds) {
    return eventually([&] {
      io_.poll();
      return holds();
    });
  }
  /// Opens the group with a target "b" that never finishes a write, and never counts as stalled.
  void open_with_stuck_target() {
    config_.mode = Mode::sync;
    config_.targets[1].bandwidth = "1KiB";
    config_.targets[1].sync_timeout = 1h;
    open();
  }
  void close_at_once() { ASSERT_TRUE(store_->close(0s)); }

  const std::string large_ = std::string(4 * kMiB, 'x');
  boost::asio::io_context io_;
};

// Elements: A4
TEST_F(Async, many_calls_are_in_flight_on_one_thread) {
  open();
  constexpr std::size_t kCalls = 200;
  std::size_t running = 0;
  std::size_t most_running = 0;
  std::set<std::thread::id> threads;
  std::vector<std::optional<Result<Object>>> results(kCalls);
  for (std::size_t i = 0; i < kCalls; ++i) {
    const auto put_and_get = [&, key = std::to_string(i)]() -> Result<Object> {
      most_running = std::max(most_running, ++running);
      GODWIT_CHECK(store_->put(key, key));
      threads.insert(std::this_thread::get_id());
      --running;
      return store_->get(key);
    };
    begin(put_and_get, results[i]);
  }
  io_.run();
  EXPECT_EQ(most_running, kCalls);
  EXPECT_EQ(threads, std::set{std::this_thread::get_id()});
  for (std::size_t i = 0; i < kCalls; ++i) EXPECT_EQ(results[i]->value().body, std::to_string(i));
}

TEST_F(Async, every_class_works_on_a_pool_of_threads) {
  const auto work = [this]() -> Result<bool> {
    GODWIT_TRY(const auto store, ReplicatedStore::open(config_));
    GODWIT_CHECK(store->put("k", "1", {.mode = Mode::sync}));
    ReplicationManager manager(*store);
    GODWIT_TRY(const ReplicationJob job, manager.replicate("k"));
    GODWIT_CHECK(job.wait());
    GODWIT_TRY(const VerifyReport report, manager.verify("b"));
    GODWIT_TRY(const auto copy, ObjectStore::open("file://" + path("b")));
    GODWIT_CHECK(copy->download("k", path("restored")));
    return report.is_consistent() && fs::file_size(path("restored")) == 1;
  };
  std::optional<Result<bool>> result;
  begin(work, result);
  const std::jthread other([this] { io_.run(); });
  io_.run();
  EXPECT_TRUE(result->value());
}

TEST_F(Async, a_stop_ends_a_write_that_waits_for_its_targets_and_reports_its_outcome) {
  const auto own = std::make_shared<MapStore>("own");
  config_.mode = Mode::sync;
  config_.targets[1] = {.name = "b", .region = "far", .sync_timeout = test::kNever, .store = own};
  open();
  own->hangs = true;
  std::stop_source stop;
  std::optional<Result<Receipt>> put;
  begin([&] { return store_->put("k", "1"); }, put, stop.get_token());
  EXPECT_TRUE(run_until([&] { return status("b").tasks > 0; }));
  EXPECT_FALSE(put);
  stop.request_stop();
  EXPECT_TRUE(run_until([&] { return put.has_value(); }));
  own->hangs = false;
  own->hangs.notify_all();
  ASSERT_TRUE(put && !*put);
  EXPECT_EQ(put->error().code(), Code::cancelled);
  EXPECT_EQ(put->error().outcome(), Outcome::unknown) << "the write is not committed yet";
  EXPECT_TRUE(store_->put("k", "2", {.mode = Mode::async}));
  EXPECT_EQ(get("k"), "2");
}

TEST_F(Async, asios_cancellation_ends_the_wait_for_a_switchover) {
  open_with_stuck_target();
  ASSERT_TRUE(store_->put("k", large_, {.mode = Mode::async}));
  boost::asio::cancellation_signal signal;
  std::optional<Result<MoveReport>> moved;
  const auto done = [&](const std::exception_ptr&, Result<MoveReport> result) { moved = result; };
  async(boost::asio::bind_cancellation_slot(signal.slot(), boost::asio::bind_executor(io_, done)),
        [&] { return store_->move_primary({.to = "b", .patience = 1h}); });
  io_.poll();
  signal.emit(boost::asio::cancellation_type::terminal);
  io_.run();
  EXPECT_EQ(moved->error().code(), Code::cancelled);
  EXPECT_EQ(moved->error().outcome(), Outcome::unknown);
  close_at_once();
}

TEST_F(Async, a_stop_ends_the_streams_of_owners_clients_and_readers) {
  open();
  ASSERT_TRUE(store_->put("k", large_, {.mode = Mode::sync}));
  const auto client = ReplicatedStore::open(config_).value();
  ReplicationConfig read_only = config_;
  read_only.read_only = true;
  read_only.targets.erase(read_only.targets.begin());
  const auto reader = ReplicatedStore::open(read_only).value();
  for (ReplicatedStore* store : {store_.get(), client.get(), reader.get()}) {
    std::stop_source stop;
    const Cancellable scope(stop.get_token());
    const auto sink = [&](std::span<const std::byte>) -> Result<void> {
      stop.request_stop();
      return {};
    };
    const auto got = store->get("k", sink);
    ASSERT_FALSE(got);
    EXPECT_EQ(got.error().code(), Code::cancelled);
    EXPECT_EQ(store->list({}, [](const ListEntry&) { return true; }).error().code(),
              Code::cancelled);
  }
  for (ReplicatedStore* store : {store_.get(), client.get()}) {
    std::stop_source stop;
    const auto endless = [&](std::span<std::byte> into) -> Result<std::size_t> {
      stop.request_stop();
      return into.size();
    };
    std::optional<Result<Receipt>> put;
    begin([&] { return store->put("endless", endless); }, put, stop.get_token());
    io_.restart();
    io_.run();
    EXPECT_EQ(put->error().code(), Code::cancelled);
  }
  EXPECT_FALSE(store_->exists("endless").value());
}

TEST_F(Async, functions_that_wait_in_handlers_keep_their_own_exceptions) {
  std::vector<std::string> caught;
  for (const std::string name : {"first", "second"}) {
    const auto work = [this, name]() -> Result<void> {
      try {
        Result<void>(fail(Code::not_found, name)).value();
        return {};
      } catch (const Exception&) {
        std::ignore = suspend<>([&](auto resume) { boost::asio::post(io_, std::move(resume)); });
        throw;
      }
    };
    const auto done = [&](const std::exception_ptr& thrown, const Result<void>&) {
      try {
        std::rethrow_exception(thrown);
      } catch (const std::exception& failure) {
        caught.emplace_back(failure.what());
      }
    };
    async(boost::asio::bind_executor(io_, done), work);
  }
  io_.run();
  EXPECT_EQ(caught, (std::vector<std::string>{"first", "second"}));
}

}  // namespace
}  // namespace godwit
