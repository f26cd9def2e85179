#include "sim/swarm/strict.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sim/swarm/direct_reader.h"
#include "sim/swarm/performance.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

constexpr const char* kVideos = "videos";
constexpr const char* kOrders = "orders";
constexpr const char* kBulk = "bulk";
constexpr Bytes kFastLink = sim::megabits(1000);
constexpr Duration kSightingInterval = 100ms;

sim::Cluster::Options strict_options(const Plan& plan, const Line& line, Story& story) {
  sim::Cluster::Options options{.nodes = plan.has_node_per_store, .mode = plan.mode};
  options.is_daemon = true;
  options.stores.resize(plan.stores);
  options.log = [&story](const std::string& node) -> LogSink& { return story.log_of(node); };
  options.s3 = {.new_buckets_in = sim::Cluster::kGroup, .keys_in = sim::Cluster::kGroup};
  options.timeouts = sim::Cluster::default_timeouts();
  options.round_trip = line.round_trip;
  options.link_rate = line.bytes_per_second;
  return options;
}

class StrictRun {
 public:
  StrictRun(const Plan& plan, const Load& load, Detail detail)
      : plan_(plan), load_(load), story_(world_, detail) {}

  Report run() {
    if (!world_.run(play())) note(Violation{"the run never ends"});
    const History& history = client_.history();
    const auto failed = std::ranges::find_if_not(history, &Operation::is_ok);
    if (failed != history.end()) note(Violation{"a request fails", failed->to_string()});
    for (const Violation& each : judge(history, {}, &story_.exemptions())) note(each);
    for (const Violation& each : reader_.judge()) note(each);
    note(judge_reads(line_, reads_));
    if (plan_.mode == Mode::async) note(judge_recovery_points(line_, history, reader_.sightings()));
    return {std::move(violations_), story_.text(), world_.trace(), world_.marks(),
            story_.exemptions()};
  }

 private:
  using Node = sim::Cluster::Node;

  /// Reports each rule only once.
  void note(const std::optional<Violation>& violation) {
    if (violation && std::ranges::count(violations_, violation->rule, &Violation::rule) == 0)
      violations_.push_back(*violation);
  }
  [[nodiscard]] Duration now() { return world_.mono_now().time_since_epoch(); }
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }

  asio::awaitable<void> play() {
    story_.add(fmt::format("the links carry {} Mbit/s", line_.bytes_per_second / sim::megabits(1)));
    co_await cluster_.open();
    co_await sleep(Plan::kStart);
    for (const char* const bucket : {kVideos, kOrders, kBulk}) {
      co_await send({Verb::create_bucket, bucket});
      if (plan_.has(Ingredient::versions))
        co_await send({.verb = Verb::set_versioning, .bucket = bucket, .value = "Enabled"});
    }
    reader_.start(kSightingInterval);
    co_await put(kVideos, "film", 100);
    co_await put(kOrders, "index", 100);
    co_await sleep(Expectations::kMaxCacheAge);
    co_await measure(upload_beside_application());
    if (plan_.has(Ingredient::busy_link)) co_await measure(keep_link_busy());
    co_await reader_.stop();
    co_await cluster_.close();
  }

  /// Runs the writers of one phase beside the readers, and judges the phase's traffic.
  asio::awaitable<void> measure(asio::awaitable<void> writers) {
    const auto before = cluster_.network().carried();
    const std::size_t earlier_reads = reads_.size();
    written_ = 0;
    CancelSource ended;
    TaskGroup readers(world_.executor());
    for (Node& node : cluster_.nodes()) readers.spawn(keep_reading(node, ended.token()));
    co_await std::move(writers);
    co_await until_stores_are_current();
    ended.cancel();
    co_await readers.join();
    co_await sleep(1s);  // A redundant transfer may outlast the useful one.
    for (const auto& [link, total] : cluster_.network().carried()) {
      const Traffic traffic{.link = fmt::format("{} to {}", link.first, link.second),
                            .carried = total - (before.contains(link) ? before.at(link) : 0),
                            .written = written_,
                            .reads = reads_.size() - earlier_reads};
      story_.add(fmt::format("{} has carried {} bytes for {} written", traffic.link,
                             traffic.carried, traffic.written));
      note(judge_traffic(traffic));
    }
  }

  asio::awaitable<void> upload_beside_application() {
    TaskGroup clients(world_.executor());
    bodies_ = 8;  // the large one, and two seconds of the small ones
    const Duration end = now() + Line{load_.bytes_per_second}.time_for(load_.large_size);
    if (plan_.has(Ingredient::large_upload)) {
      story_.add(fmt::format("a client uploads {} bytes", load_.large_size));
      clients.spawn(put(kVideos, "film", load_.large_size));
    }
    for (int order = 0; now() < end; ++order) {
      co_await sleep(500ms);
      co_await put(kOrders, fmt::format("order{:03}", order), 2 * kKiB);
      co_await put(kOrders, "index", 2 * kKiB);
      if (order % 4 == 3)
        co_await send({Verb::remove, kOrders, fmt::format("order{:03}", order - 3)});
    }
    co_await clients.join();
  }

  asio::awaitable<void> keep_link_busy() {
    constexpr std::size_t kWriters = 8;
    // The objects need about four seconds of the link, unless that would take too many.
    const std::size_t objects =
        std::clamp<Bytes>(4 * load_.bytes_per_second / load_.small_size / kWriters, 2, 16);
    story_.add(fmt::format("{} clients write {} objects of {} bytes each", kWriters, objects,
                           load_.small_size));
    bodies_ = plan_.mode == Mode::async ? kWriters * objects : 2 * kWriters;
    TaskGroup clients(world_.executor());
    for (std::size_t writer = 0; writer < kWriters; ++writer)
      clients.spawn(put_series(writer, objects));
    co_await clients.join();
  }

  asio::awaitable<void> put_series(std::size_t writer, std::size_t objects) {
    for (std::size_t number = 0; number < objects; ++number)
      co_await put(kBulk, fmt::format("{}-{:02}", writer, number), load_.small_size);
  }

  asio::awaitable<void> put(std::string bucket, std::string key, Bytes size) {
    std::string content = fmt::format("v{}{}{}", ++puts_, kSized, size);
    if (size == load_.large_size && plan_.has(Ingredient::multipart)) content += kInParts;
    co_await send({.verb = Verb::put, .bucket = bucket, .key = key, .value = content});
  }

  /// Sends a write to the primary's node.
  asio::awaitable<void> send(Request write) {
    written_ += charge_for(write);
    const Response response = co_await client_.send(cluster_.nodes().front(), write);
    if (response.status == Status::ok && !write.key.empty())
      current_[path_of(write)] = plain_content(write);
  }

  /// Reads the keys that are being overwritten. No response has the large body, whose transfer
  /// would explain any wait.
  asio::awaitable<void> keep_reading(Node& node, CancelToken ended) {
    const std::array<test::S3Request, 4> requests{{
        {"GET", fmt::format("/{}?list-type=2&delimiter=%2F", kVideos)},
        {"HEAD", fmt::format("/{}/film", kVideos)},
        {"GET", fmt::format("/{}?list-type=2&prefix=index", kOrders)},
        {"HEAD", fmt::format("/{}/index", kOrders)},
    }};
    const Context context = context_.with_cancel(std::move(ended));
    TaskGroup reads(world_.executor());
    for (std::size_t turn = 0; co_await context.sleep(300ms); ++turn)
      reads.spawn(time_read(node, requests[turn % requests.size()]));
    co_await reads.join();
  }

  asio::awaitable<void> time_read(Node& node, test::S3Request request) {
    TimedRead read{fmt::format("{} {} at {}", request.method, request.target, node.name), now()};
    const test::S3Response response = co_await node.s3->send(std::move(request));
    read.end = now();
    read.bodies = bodies_;
    if (response.summary() != "200") {
      note(Violation{"a read fails", fmt::format("at {}, {} gets {}", seconds_of(read.end),
                                                 read.request, response.summary())});
    }
    reads_.push_back(std::move(read));
  }

  asio::awaitable<void> until_stores_are_current() {
    for (const Duration limit = now() + 2min; !reader_.sees_everywhere(current_);) {
      if (now() > limit) co_return note(Violation{"a write never reaches a store"});
      co_await sleep(kSightingInterval);
    }
  }

  const Plan& plan_;
  const Load load_;
  const Line line_{plan_.has(Ingredient::narrow_links) ? load_.bytes_per_second : kFastLink, 100ms,
                   sim::Link::kPacketSize};
  SimWorld world_{Dice{plan_.seed, plan_.timing, 0, 0}.next()};
  const Context context_{world_};
  Story story_;
  sim::Cluster cluster_{world_, strict_options(plan_, line_, story_)};
  Client client_{world_, cluster_, story_};
  DirectReader reader_{world_, cluster_, {&client_}};
  std::size_t puts_ = 0;
  std::size_t bodies_ = 0;                      ///< in this phase; see `TimedRead::bodies`
  Bytes written_ = 0;                           ///< in this phase; see `Traffic::written`
  std::map<std::string, std::string> current_;  ///< the content of each key, by path
  std::vector<TimedRead> reads_;
  std::vector<Violation> violations_;
};

}  // namespace

Load Load::draw(std::uint64_t seed) {
  constexpr std::array kRates{sim::megabits(4), sim::megabits(8), sim::megabits(20)};
  constexpr std::array kSmallSizes{17 * kKiB, 64 * kKiB + 1, 200 * kKiB, kMiB};
  Dice dice(seed, "load");
  const Bytes rate = dice.any_of(kRates);
  return {
      .bytes_per_second = rate, .large_size = 10 * rate, .small_size = dice.any_of(kSmallSizes)};
}

Report run_strictly(const Plan& plan, const Load& load, Detail detail) {
  return StrictRun(plan, load, detail).run();
}

}  // namespace godwit::swarm
