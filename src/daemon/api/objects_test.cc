#include <gtest/gtest.h>

#include <cstring>
#include <regex>
#include <vector>

#include "support/service_fixture.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

class ObjectsTest : public ServiceTest {
 protected:
  /// Returns the store operations that a request caused, one word per call.
  [[nodiscard]] std::string store_calls_of(const std::string& id) const {
    std::istringstream lines(log_.str());
    std::string found;
    const std::regex call(R"(store \w+ (head|get)( \d+x)? \d)");
    for (std::string line; std::getline(lines, line);) {
      if (!line.contains("request_id=" + id + " ")) continue;
      for (std::sregex_iterator each(line.begin(), line.end(), call), end; each != end; ++each)
        found += (found.empty() ? "" : " ") + each->str(1) + each->str(2);
    }
    return found;
  }
  std::string read(const std::string& id, const std::string& range = "") {
    std::vector<http::Headers::Field> headers{{"X-Request-Id", id}};
    if (!range.empty()) headers.emplace_back("Range", range);
    return ask("GET", kGroup + "/objects/k", "", headers).body;
  }
};

TEST_F(ObjectsTest, a_read_costs_one_read_of_a_store) {
  slow = std::chrono::nanoseconds(1);
  open();
  const std::string large(5'000'000, 'x');
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", "0123456789").status, 200U);
  // Until its install, a small body is served from memory.
  ASSERT_TRUE(becomes("a/k", "0123456789"));
  close();
  open();
  EXPECT_EQ(read("whole"), "0123456789");
  EXPECT_EQ(store_calls_of("whole"), "get");
  EXPECT_EQ(read("part", "bytes=3-"), "3456789");
  EXPECT_EQ(store_calls_of("part"), "get");
  EXPECT_EQ(read("end", "bytes=-2"), "89");
  EXPECT_EQ(store_calls_of("end"), "get") << "the catalog has the size for a suffix range";
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k?mode=sync", large).status, 200U);
  ASSERT_TRUE(becomes("a/k", large));
  close();
  open();
  EXPECT_TRUE(read("large") == large);
  EXPECT_EQ(store_calls_of("large"), "get");
}

/// A body of `size` bytes that awaits `pause` once, when at most `pause_at` bytes remain.
class PausingBody final : public Body {
 public:
  PausingBody(Bytes size, Bytes pause_at, asio::awaitable<void> pause)
      : left_(size), pause_at_(pause_at), pause_(std::move(pause)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (left_ <= pause_at_ && !std::exchange(has_paused_, true)) co_await std::move(pause_);
    const std::size_t count = std::min<Bytes>(into.size(), left_);
    std::memset(into.data(), 'x', count);
    left_ -= count;
    co_return count;
  }

 private:
  Bytes left_;
  Bytes pause_at_;
  asio::awaitable<void> pause_;
  bool has_paused_ = false;
};

/// Makes each coroutine wait until `missing` coroutines have arrived.
struct Barrier {
  std::size_t missing;
  Signal complete;

  asio::awaitable<void> arrive() {
    if (--missing == 0) complete.notify_all();
    while (missing > 0) co_await complete.wait();
  }
};

asio::awaitable<void> upload(http::Client& client, Context context, http::Request request,
                             Barrier& start, unsigned& status) {
  constexpr Bytes kSize = 4'500'000;
  PausingBody body(kSize, kSize, start.arrive());
  request.body = &body;
  request.body_size = kSize;
  const auto response = co_await client.send(context, request);
  status = response ? response->status : 0;
}

TEST_F(ObjectsTest, concurrent_uploads_can_outnumber_threads) {
  constexpr std::size_t kUploads = Service::kBlockingThreads + 4;
  open();
  Barrier start{.missing = kUploads, .complete = Signal(world_.executor())};
  std::vector<unsigned> statuses(kUploads);
  TaskGroup uploads(world_.executor());
  for (std::size_t i = 0; i < kUploads; ++i) {
    http::Request request = request_for("PUT", kGroup + "/objects/" + std::to_string(i));
    uploads.spawn(upload(*client_, context(), std::move(request), start, statuses[i]));
  }
  world_.run(uploads.join());
  EXPECT_EQ(statuses, std::vector<unsigned>(kUploads, 200));
}

asio::awaitable<void> close_host(node::Host& host) {
  EXPECT_TRUE(co_await host.close(std::chrono::milliseconds(1)));
}

TEST_F(ObjectsTest, an_upload_in_flight_gets_an_error_when_the_group_closes) {
  open();
  constexpr Bytes kSize = 24'000'000;
  PausingBody body(kSize, kSize / 4, close_host(host()));
  http::Request request = request_for("PUT", kGroup + "/objects/k");
  request.body = &body;
  request.body_size = kSize;
  const auto got = test::run_task(world_, fetch(*client_, context(), request));
  ASSERT_TRUE(got) << got.error().to_string();
  EXPECT_EQ(got->status, 503U) << got->body;
}

Task<std::vector<http::Response>> begin_reads(http::Client& client, Context context,
                                              std::size_t count, http::Request& request) {
  std::vector<http::Response> responses;
  for (std::size_t i = 0; i < count; ++i) {
    GODWIT_CO_TRY(http::Response response, co_await client.send(context, request));
    responses.push_back(std::move(response));
  }
  co_return responses;
}

TEST_F(ObjectsTest, a_slow_reader_does_not_block_other_clients) {
  open();
  // Larger than the socket buffers of a connection.
  std::string large;
  large.resize(20'000'000, 'x');
  ASSERT_EQ(ask("PUT", kGroup + "/objects/large", large).status, 200U);
  ASSERT_EQ(ask("PUT", kGroup + "/objects/small", "1").status, 200U);
  http::Request request = request_for("GET", kGroup + "/objects/large");
  const auto slow_ones = test::run_task(
      world_, begin_reads(*client_, context(), Service::kBlockingThreads + 4, request));
  ASSERT_TRUE(slow_ones) << slow_ones.error().to_string();
  EXPECT_EQ(ask("GET", kGroup + "/objects/small").body, "1");
  EXPECT_EQ(ask("GET", kGroup + "/objects").json()["objects"].size(), 2U);
}

}  // namespace
}  // namespace godwit::daemon
