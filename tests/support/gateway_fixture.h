#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "gateway/gateway.h"
#include "replica/format/marker.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/gateway_client.h"
#include "support/local_group.h"
#include "support/strict_parts.h"

/// A real Gateway over real groups of memory stores, on simulated time.
namespace godwit::gateway {

using namespace std::chrono_literals;
using test::S3Request;
using test::S3Response;
using test::Signing;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// Faults of a store. The marker is exempt, so health checks still succeed.
struct StoreFaults {
  /// Delay of each HEAD, GET, PUT, DELETE and upload completion.
  Duration delay{};
  std::optional<Code> error = {};        ///< error that those calls return after the delay
  std::optional<Bytes> break_body = {};  ///< a GET body fails after this many bytes
};

/// Applies StoreFaults, and counts the GET bodies that are open.
class FaultyStore final : public ForwardingStore {
 public:
  FaultyStore(std::unique_ptr<Store> inner, const StoreFaults& faults, int& open_bodies)
      : ForwardingStore(std::move(inner)), faults_(faults), open_bodies_(open_bodies) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await inject(context, key));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context, key));
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    if (key == replica::kMarkerKey) co_return got;
    got.body = std::make_unique<FaultyBody>(std::move(got.body), faults_.break_body, open_bodies_);
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context, key));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    for (const std::string& key : keys) GODWIT_CO_CHECK(co_await inject(context, key));
    co_return co_await inner().remove(context, keys, options);
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await inject(context, upload.key));
    co_return co_await inner().multipart()->complete(context, upload, parts, options);
  }

 private:
  class FaultyBody final : public Body {
   public:
    FaultyBody(std::unique_ptr<Body> inner, std::optional<Bytes> limit, int& open)
        : inner_(std::move(inner)), left_(limit.value_or(kGiB)), open_(open) {
      ++open_;
    }
    ~FaultyBody() override { --open_; }
    Task<std::size_t> read(MutableByteSpan into) override {
      if (left_ == 0) co_return fail(Code::corrupted, "injected failure of a body");
      into = into.first(std::min<Bytes>(into.size(), left_));
      GODWIT_CO_TRY(const std::size_t count, co_await inner_->read(into));
      left_ -= count;
      co_return count;
    }

   private:
    std::unique_ptr<Body> inner_;
    Bytes left_;
    int& open_;
  };

  Task<void> inject(const Context& context, const std::string& key) const {
    if (key == replica::kMarkerKey) co_return Result<void>();
    const StoreFaults faults = faults_;
    if (faults.delay > 0s) {
      World& world = context.world();
      const MonoTime end = std::min(context.deadline(), world.mono_now() + faults.delay);
      GODWIT_CO_CHECK(co_await world.sleep_until(end, context.cancel()));
      GODWIT_CO_CHECK(context.check());
    }
    if (!faults.error) co_return Result<void>();
    co_return fail(Error(*faults.error, "injected failure").with(Outcome::not_applied));
  }

  const StoreFaults& faults_;
  int& open_bodies_;
};

/// The gateway serves these buckets:
///
///   data      the group "main", below the prefix "data/"
///   other     the group "main", below the prefix "other/"
///   offline   a group that is not open
///   (new)     the group "created", for buckets that clients create
///
/// Each group has the stores GROUP-primary and GROUP-target. The default key has all rights.
class GatewayTest : public testing::Test {
 protected:
  static constexpr Duration kTimeout = 60s;  ///< timeout of each call to a group
  static constexpr Duration kHang = 24h;     ///< a delay that outlasts every test

  explicit GatewayTest(const std::string& cluster_secret = "") {
    registry_.add(memory_scheme());
    Groups groups;
    for (const std::string name : {"main", "created"}) {
      groups_[name] = &open_group(name);
      groups.emplace(name, Group{groups_[name], context_, "", kTimeout, /*has_primary=*/true});
    }
    const Config config{.region = "eu-test-1",
                        .domain = "s3.test",
                        .keys = {admin_},
                        .buckets = {{"data", {"main", "data/"}},
                                    {"other", {"main", "other/"}},
                                    {"offline", {"closed"}}},
                        .new_buckets_in = "created",
                        .keys_in = "main",
                        .cluster_secret = cluster_secret};
    gateway_ = std::make_unique<Gateway>(world_, config, groups, null_log());
    client_.emplace(*gateway_, http::Credentials{admin_.id, admin_.secret});
    advance(3s);
  }

  ~GatewayTest() override {
    if (gateway_) stop_gateway(0s);
    join();
    local_groups_.clear();
    EXPECT_EQ(open_bodies_, 0);
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  /// Advances the simulated time.
  void advance(Duration duration) { EXPECT_TRUE(run(context_.sleep(duration))); }

  /// Sends a request and waits for the response.
  S3Response send(S3Request request) {
    S3Response response;
    EXPECT_TRUE(world_.run(send_into(std::move(request), response)));
    return response;
  }
  /// Sends a request and returns S3Response::summary.
  std::string status(S3Request request) { return send(std::move(request)).summary(); }
  /// Sends a request in the background. The response is valid after `join`.
  const S3Response& start(S3Request request) {
    S3Response& response = responses_.emplace_back();
    background_.spawn(send_into(std::move(request), response));
    return response;
  }
  void join() { EXPECT_TRUE(world_.run(background_.join())); }

  void put(const std::string& path, const std::string& body) {
    EXPECT_EQ(status({"PUT", path, body}), "200") << path;
  }
  /// Returns the body of an object, or the summary of the response if the GET fails.
  std::string get(const std::string& path) {
    const S3Response response = send({"GET", path});
    return response.summary() == "200" ? response.body : response.summary();
  }
  /// Creates a multipart upload and returns the target of its requests.
  std::string create_upload(const std::string& path) {
    return path + "?uploadId=" + send({"POST", path + "?uploads"}).element("UploadId");
  }
  /// Uploads a part and returns its ETag.
  std::string upload_part(const std::string& upload, int number, const std::string& body) {
    return send({"PUT", upload + "&partNumber=" + std::to_string(number), body}).header("ETag");
  }

  /// Makes "main-target" the primary of its group.
  void switch_over() {
    ASSERT_TRUE(run(groups_["main"]->stores().move_primary(context_, {.to = "main-target"})));
  }

  /// Stops and destroys the gateway, so that the sanitizer reports any handler that still runs.
  /// Returns the simulated duration of the stop.
  Duration stop_gateway(Duration grace) {
    const MonoTime begun = world_.mono_now();
    EXPECT_TRUE(world_.run(gateway_->stop(grace)));
    client_.reset();
    gateway_.reset();
    return world_.mono_now() - begun;
  }

  /// Reads an object directly from a store. Returns "absent" if the store does not hold the key.
  std::string stored(const std::string& store, const std::string& key) {
    const auto direct = open_store(store);
    const auto got = run(direct->get(context_, key, {}));
    return got ? run(read_all(*got->body, kGiB)).value() : "absent";
  }

  /// Returns `size` bytes in which a misplaced or repeated piece is detectable.
  static std::string pattern(std::size_t size) {
    std::string bytes;
    for (int i = 0; bytes.size() < size; ++i) bytes.append(std::to_string(i)).append(997, '.');
    bytes.resize(size);
    return bytes;
  }

  const AccessKey admin_{"admin", "admin-secret", {"*"}, {"*"}, {"*"}, {"*"}};
  SimWorld world_{1};
  Context context_{world_};
  test::PartRules part_rules_;  ///< of all stores
  StoreFaults faults_;          ///< faults of the primary stores
  StoreFaults target_faults_;
  int open_bodies_ = 0;  ///< number of open GET bodies of all stores

 private:
  std::unique_ptr<Store> open_store(const std::string& name) {
    auto store = registry_.open(world_, {.scheme = "memory", .name = name}).value();
    return std::make_unique<test::StrictParts>(std::move(store), part_rules_);
  }

  log::PrimaryGroup& open_group(const std::string& name) {
    std::vector<test::LocalGroup::NamedStore> stores;
    const auto add = [&](const std::string& store, const StoreFaults& faults) {
      stores.push_back(
          {store, std::make_unique<FaultyStore>(open_store(store), faults, open_bodies_)});
    };
    add(name + "-primary", faults_);
    add(name + "-target", target_faults_);
    const test::LocalGroup::Options options{
        name, "/" + name, {.stores = {{.fails_over = false}, {.automatic = false}}}};
    return local_groups_.emplace_back(world_, engine_, std::move(stores), options).group();
  }

  asio::awaitable<void> send_into(S3Request request, S3Response& response) {
    response = co_await client_->send(std::move(request));
  }

  kv::SimEngine engine_{[this] { return world_.random(); }};
  StoreRegistry registry_;
  std::deque<test::LocalGroup> local_groups_;
  std::deque<S3Response> responses_;
  TaskGroup background_{world_.executor()};

 protected:
  std::map<std::string, log::PrimaryGroup*> groups_;
  std::unique_ptr<Gateway> gateway_;
  std::optional<test::GatewayClient> client_;
};

}  // namespace godwit::gateway
