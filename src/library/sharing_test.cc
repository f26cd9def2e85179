// Tests stores that share a data_dir. python/tests/test_processes.py kills and forks processes.
#include <sys/wait.h>

#include <future>

#include "godwit/replication_manager.h"
#include "godwit/store.h"
#include "godwit/trace.h"
#include "library/call_client.h"
#include "library/runner.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

class Sharing : public StoreTest {
 protected:
  ~Sharing() override {
    if (client_) std::ignore = client_->close(0s);  // the test may have closed the client already
  }
  void open_both() {
    open();
    client_ = ReplicatedStore::open(config_).value();
  }

  std::unique_ptr<ReplicatedStore> client_;
};

TEST_F(Sharing, a_client_reads_and_writes_through_a_private_socket_with_a_long_path) {
  config_.data_dir = path(std::string(200, 'd'));
  open_both();
  EXPECT_EQ(fs::status(config_.data_dir + "/owner.sock").permissions(),
            fs::perms::owner_read | fs::perms::owner_write);
  const Receipt receipt = client_->put("k", "body", {.metadata = {.user = {{"a", "b"}}}}).value();
  EXPECT_EQ(get("k"), "body");
  EXPECT_EQ(client_->get("k", {.range = ByteRange{1, 9}}).value().body, "ody");
  EXPECT_EQ(client_->head("k").value().version, receipt.version);
  EXPECT_EQ(client_->head("k").value().info.metadata.user.at("a"), "b");
  EXPECT_EQ(client_->get("k", {.max_bytes = 1}).error().code(), Code::limit_exceeded);
  EXPECT_EQ(client_->put("k", "x", {.expected = Expected{}}).error(),
            store_->put("k", "x", {.expected = Expected{}}).error());
  int listed = 0;
  EXPECT_TRUE(client_->list({}, [&](const ListEntry&) { return ++listed > 0; }));
  EXPECT_EQ(listed, 1);
  EXPECT_TRUE(client_->remove("k"));
  EXPECT_FALSE(client_->exists("k").value());
  EXPECT_EQ(client_->metrics().value().write_time.sum(), store_->metrics()->write_time.sum());
}

TEST_F(Sharing, the_observers_of_a_client_and_of_its_owner_see_the_same_request) {
  const auto seen = std::make_shared<std::vector<RequestTrace>>();
  config_.observer = [seen](const RequestTrace& request) {
    if (request.operation == "head") throw std::runtime_error("ignored");
    if (request.operation == "put") seen->push_back(request);
  };
  open_both();
  const std::string parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
  ASSERT_TRUE(client_->put("k", "four", {.request_id = "mine", .traceparent = parent}));
  ASSERT_TRUE(client_->head("k"));
  ASSERT_EQ(seen->size(), 2U);
  for (const RequestTrace& request : *seen) {
    EXPECT_EQ(std::tie(request.request_id, request.key, request.bytes, request.traceparent),
              std::tuple("mine", "k", Bytes{4}, parent));
  }
  EXPECT_EQ(std::ranges::count(seen->front().stages, StageKind::commit, &Stage::kind), 1);
  EXPECT_EQ(to_string(seen->back().stages.at(0)), "forward");
}

TEST_F(Sharing, a_client_streams_and_a_failed_source_stores_nothing) {
  open_both();
  int chunks = 0;
  Result<std::size_t> end = fail(Code::unavailable, "the source broke");
  const auto source = [&](std::span<std::byte> into) -> Result<std::size_t> {
    return ++chunks % 5 == 0 ? end : into.size();
  };
  EXPECT_EQ(client_->put("k", source).error().outcome(), Outcome::not_applied);
  end = 0;
  EXPECT_EQ(client_->put("k", source, kMiB + 1).error().code(), Code::invalid_argument);
  EXPECT_FALSE(client_->exists("k").value());
  ASSERT_TRUE(client_->put("k", source, kMiB));
  Bytes received = 0;
  EXPECT_TRUE(client_->get("k", [&](std::span<const std::byte> bytes) -> Result<void> {
    received += bytes.size();
    return {};
  }));
  EXPECT_EQ(received, kMiB);
  const auto full = [](std::span<const std::byte>) { return fail(Code::no_space, "full"); };
  EXPECT_EQ(client_->get("k", full).error().code(), Code::no_space);
}

TEST_F(Sharing, a_client_repairs_and_receives_events) {
  open_both();
  const auto has_moved = std::make_shared<std::atomic<bool>>();
  ASSERT_TRUE(client_->on_event([has_moved](const Event& event) {
    if (event.type == EventType::primary_moved) *has_moved = true;
  }));
  ASSERT_TRUE(client_->put("k", "1", {.mode = Mode::sync}));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  fs::remove(path("b/k"));
  std::string found;
  const auto note = [&](const Finding& finding) -> Result<void> {
    found += finding.key;
    return {};
  };
  EXPECT_EQ(ReplicationManager(*client_).repair("b", {}, note).value().repaired, 1U);
  EXPECT_EQ(found, "k");
  ASSERT_TRUE(client_->move_primary({.to = "b"}));
  EXPECT_TRUE(eventually([&] { return has_moved->load(); }));
}

TEST_F(Sharing, no_write_fails_or_repeats_while_owners_and_clients_close) {
  open_both();
  auto third = ReplicatedStore::open(config_).value();
  std::atomic<int> written = 0;
  std::atomic<bool> is_over = false;
  auto writer = std::async(std::launch::async, [&]() -> std::string {
    for (; !is_over; ++written) {
      const auto put = client_->put(std::to_string(written), "x", {.expected = Expected{}});
      if (!put) return put.error().to_string();
    }
    return "";
  });
  for (ReplicatedStore* const closing : {third.get(), store_.get()}) {
    const std::string key = "own" + std::to_string(written);
    EXPECT_TRUE(closing->put(key, "1"));
    const CloseReport left = closing->close().value_or(CloseReport());
    EXPECT_TRUE(left.drained) << to_string(left);
    EXPECT_EQ(body_in_b(key), "1");
    EXPECT_TRUE(eventually([&, goal = written + 3] { return written >= goal; }));
  }
  is_over = true;
  EXPECT_EQ(writer.get(), "");
  EXPECT_TRUE(client_->close().value().drained);
  for (int i = 0; i < written; ++i) EXPECT_EQ(body_in_b(std::to_string(i)), "x");
}

TEST_F(Sharing, an_idle_client_takes_over_and_its_job_survives) {
  open_both();
  ASSERT_TRUE(client_->pause("b"));
  ASSERT_TRUE(client_->put("k", "1"));
  const ReplicationJob job = ReplicationManager(*client_).replicate("k").value();
  EXPECT_FALSE(store_->close().value().drained);
  ASSERT_TRUE(eventually([&] { return fs::exists(path("data/owner.sock")); }));
  ASSERT_TRUE(client_->put("other", "2"));
  ASSERT_TRUE(ReplicationManager(*client_).replicate("other"));
  ASSERT_TRUE(client_->resume("b"));
  EXPECT_EQ(job.wait().value().key, "k");
  EXPECT_EQ(body_in_b("k"), "1");
}

TEST_F(Sharing, a_closing_client_reports_missing_copies) {
  open_both();
  ASSERT_TRUE(client_->pause("b"));
  ASSERT_TRUE(client_->put("k", "1"));
  EXPECT_EQ(client_->close().value().backlogs.at(0).target, "b");
  EXPECT_EQ(client_->get("k").error().code(), Code::precondition_failed);
  EXPECT_EQ(get("k"), "1");
}

TEST_F(Sharing, options_that_a_takeover_would_undo_are_refused) {
  open_both();
  EXPECT_EQ(client_->remove_target("b").error().code(), Code::unsupported);
  EXPECT_EQ(store_->remove_target("b").error().code(), Code::precondition_failed);
  ASSERT_TRUE(client_->close());
  ASSERT_TRUE(eventually([&] { return store_->remove_target("b").has_value(); }));
  EXPECT_TRUE(refusal().contains("differs in the store 'b'")) << refusal();
  config_.targets.pop_back();
  EXPECT_EQ(refusal(), "(opened)");
  config_.mode = Mode::sync;
  EXPECT_TRUE(refusal().contains("differs in mode")) << refusal();
  config_.targets[0].url = "memory:a";
  EXPECT_TRUE(refusal().contains("store 'a' cannot be shared")) << refusal();
}

TEST_F(Sharing, a_forked_child_uses_the_store_of_its_parent) {
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
  GTEST_SKIP() << "the sanitizers' locks do not survive a fork";
#endif
  open();
  const pid_t child = ::fork();
  if (child == 0) {
    const bool is_written = store_->put("k", "1").has_value();
    store_.reset();
    ::_exit(is_written ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(body_in_b("k"), "1");
}

TEST_F(Sharing, a_forked_child_uses_a_single_store_of_its_parent_unless_it_is_in_memory) {
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
  GTEST_SKIP() << "the sanitizers' locks do not survive a fork";
#endif
  auto directory = ObjectStore::open("file://" + path("single")).value();
  auto memory = ObjectStore::open("memory:single").value();
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(60);
    const bool is_right = directory->put("k", "1") && !memory->put("k", "1");
    directory.reset();
    memory.reset();
    ::_exit(is_right ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_EQ(status, 0);
  EXPECT_EQ(directory->get("k").value().body, "1");
}

/// Deletes "k" through `socket`, after `distort` has changed the link or the call.
template <class Distort>
Task<std::string> remove_distorted(World& world, std::string socket, Distort distort) {
  library::CallClient client(world, {.socket = std::move(socket)}, "/", "");
  library::Link link{{.host = "owner", .port = 80}};
  const Context context(world);
  GODWIT_CO_TRY(const auto greeting, co_await client.ask<node::calls::greet>(context, link));
  link.clock = {greeting.clock, world.mono_now()};
  library::EncodedCall call = library::encode_call<node::calls::remove>("k", WriteOptions());
  distort(link.clock.reading, call);
  const auto attempt = co_await client.attempt(context, link, call, {});
  GODWIT_CO_CHECK(co_await client.close());
  co_return attempt.result;
}

TEST_F(Sharing, a_write_is_rejected_if_it_is_late_or_meant_for_another_owner_or_release) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  node::Engine engine(1, nullptr);
  const auto remove = [&](void (*distort)(ClockReading&, library::EncodedCall&)) {
    return library::run(engine, remove_distorted(engine.world(), path("data/owner.sock"), distort));
  };
  EXPECT_FALSE(remove([](auto& clock, auto&) { clock.time -= 1h; }));
  EXPECT_FALSE(remove([](auto& clock, auto&) { ++clock.process; }));
  const auto rename = [](auto&, auto& call) { call.info.name = "shred"; };
  const auto add_option = [](auto&, auto& call) { call.arguments += codec::encode(0, 0, 1); };
  EXPECT_EQ(remove(rename).error().code(), Code::unsupported);
  EXPECT_EQ(remove(add_option).error().code(), Code::unsupported);
  EXPECT_EQ(get("k"), "1");
  EXPECT_TRUE(remove([](auto&, auto&) {}));
}

}  // namespace
}  // namespace godwit
