#include "sim/swarm/programs.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/node_world.h"
#include "sim/region.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/sim/sim_engine.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// Makes each page of a listing a request like any other, by sending a HEAD along with it.
class PagesAsRequests final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<Pages>(inner(), options);
  }

 private:
  class Pages final : public Listing {
   public:
    Pages(Store& store, const ListOptions& options)
        : store_(store), pages_(store.list(options)), page_size_(options.page_size) {}

    Task<std::vector<ListEntry>> next(const Context& context) override {
      const std::string any_key = "page";
      if (has_more_) GODWIT_CO_CHECK(co_await head_if_exists(context, store_, any_key));
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await pages_->next(context));
      has_more_ = page.size() >= page_size_;
      co_return page;
    }

   private:
    Store& store_;
    std::unique_ptr<Listing> pages_;
    std::size_t page_size_;
    bool has_more_ = true;
  };
};

/// Fails every PUT while `error`, which must outlive the store, is set.
class StoreWithPutError final : public ForwardingStore {
 public:
  StoreWithPutError(std::unique_ptr<Store> store, const std::optional<Code>& error)
      : ForwardingStore(std::move(store)), error_(error) {}

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    return error_ ? refuse(*error_) : inner().put(context, key, upload, options);
  }

 private:
  static Task<PutResult> refuse(Code code) { co_return fail(code, "the store refuses the PUT"); }

  const std::optional<Code>& error_;
};

}  // namespace

struct Programs::Process {
  explicit Process(SimWorld& shared)
      : world(shared), engine([&shared] { return shared.random(); }) {}

  sim::NodeWorld world;
  kv::SimEngine engine;
  CancelSource ended;
  bool is_killed = false;
  std::unique_ptr<sim::SimGroup> group;
};

Programs::Programs(SimWorld& world, Options options, const Programs* other)
    : world_(world), options_(std::move(options)) {
  registry_.add(other != nullptr ? other->registry_.schemes().front() : memory_scheme());
  for (const std::string& name : options_.stores)
    stores_[name] = registry_.open(world_, {.scheme = "memory", .name = name}).value();
}

Programs::~Programs() = default;

std::unique_ptr<Store> Programs::reach(const std::string& name) {
  const auto count = [this] {
    if (++requests_ == kill_at_) kill();
  };
  const auto lateness = [this]() -> std::optional<Duration> {
    if (!sim::happens(world_, options_.late)) return std::nullopt;
    return sim::up_to(world_, GroupSettings().late_write_window / 2);
  };
  sim::Border border{
      .away = &away_[name],
      .on_call = count,
      .lateness = lateness,
      .land = [this](asio::awaitable<void> late) { landings_.spawn(std::move(late)); },
      .region = &store(name),
      .world = &world_};
  auto reached = sim::with_border(
      registry_.open(world_, {.scheme = "memory", .name = name}).value(), std::move(border));
  reached = std::make_unique<StoreWithPutError>(std::move(reached), options_.put_error);
  const Duration round_trip = name == options_.stores.front() ? 0s : options_.round_trip;
  return std::make_unique<PagesAsRequests>(sim::with_latency(std::move(reached), round_trip));
}

Task<void> Programs::start(Disk disk) {
  if (disk == Disk::empty) {
    process_ = std::make_unique<Process>(world_);
    ++disks_;
    if (options_.clock_skew > 0s)
      process_->world.set_clock_error(sim::up_to(world_, options_.clock_skew));
  }
  process_->engine.restart();
  process_->ended = CancelSource();
  process_->is_killed = false;
  requests_ = 0;
  set_down(down_);
  Result<void> opened = co_await open();
  if (!opened) GODWIT_CO_CHECK(co_await close());
  co_return opened;
}

Task<void> Programs::open() {
  Process& process = *process_;
  const Context context = call();
  GroupConfig config{{.name = "g",
                      .data_dir = fmt::format("/{}-{}", options_.machine, disks_),
                      .mode = options_.mode,
                      .on_insufficient_acks = options_.on_insufficient_acks,
                      .diverged_writes = options_.diverged_writes,
                      .detection = options_.detection}};
  config.configured_primary = options_.stores.front();
  sim::GroupSetup setup{.config = std::move(config),
                        .engine = process.engine,
                        .to_nodes = network_.of("program"),
                        .log = *options_.log,
                        .background = Context(process.world).with_cancel(process.ended.token()),
                        .tuning = options_.tuning};
  for (const std::string& name : options_.stores) {
    setup.config.stores.push_back({.name = name, .region = name});
    setup.local_stores[name] = reach(name);
  }
  GODWIT_CO_TRY(process.group, co_await sim::open_group(context, std::move(setup)));
  co_return Result<void>();
}

bool Programs::is_drained() {
  const GroupStatus status = group().objects().status();
  const auto is_done = [this](const TargetStatus& target) {
    return target.caught_up || target.state == State::paused || down_.contains(target.name);
  };
  return down_.contains(status.primary) || std::ranges::all_of(status.targets, is_done);
}

Task<void> Programs::close(Duration drain_for) {
  Process& process = *process_;
  Result<void> closed;
  if (process.group) {
    const Context draining = Context(world_).with_timeout(drain_for);
    while (!is_killed() && !is_drained()) {
      if (!co_await draining.sleep(20ms)) break;
    }
    process.ended.cancel();
    closed = co_await group().close();
    process.group.reset();
  }
  kill_at_ = 0;
  co_return is_killed() ? Result<void>() : closed;
}

void Programs::kill() {
  process_->is_killed = true;
  process_->engine.crash(Crash::process);
  process_->ended.cancel();
  set_down(down_);
}

bool Programs::is_killed() const { return process_ && process_->is_killed; }

void Programs::freeze(Duration duration) { process_->world.freeze_for(duration); }

void Programs::set_down(std::set<std::string> stores) {
  down_ = std::move(stores);
  for (const std::string& name : options_.stores) away_[name] = is_killed() || down_.contains(name);
}

asio::awaitable<void> Programs::finish() { co_await landings_.join(); }

sim::SimGroup& Programs::group() { return *process_->group; }

Context Programs::call() {
  return Context(process_->world).with_cancel(process_->ended.token()).with_timeout(30s);
}

Task<void> Programs::write(std::string key, std::string value) {
  co_await process_->world.until_running();
  const Context context = call();
  const WriteParams plain;
  MemoryBody body(value);
  const transfer::Incoming incoming{.body = &body, .size = value.size()};
  auto writing = value.empty() ? group().objects().remove(context, key, plain)
                               : group().objects().put(context, key, incoming, plain);
  GODWIT_CO_CHECK(co_await std::move(writing));
  co_return Result<void>();
}

Task<std::string> Programs::read(std::string key) {
  const Context context = call();
  const ReadOptions plain;
  const auto got = co_await group().objects().get(context, key, plain);
  if (!got && got.error().code() == Code::not_found) co_return "";
  if (!got) co_return std::unexpected(got.error());
  co_return co_await read_all(*got->object.body, kMiB);
}

Task<std::set<std::string>> Programs::list() {
  const Context context = call();
  const auto listing = group().objects().list({}, {});
  for (std::set<std::string> keys;;) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return keys;
    for (const ListEntry& entry : page) keys.insert(entry.key);
  }
}

Task<MoveReport> Programs::fail_over() {
  const Context context = call();
  const MoveOptions failover{.kind = MoveKind::failover};
  co_return co_await group().failover().move_primary(context, failover);
}

Task<std::map<std::string, std::string>> Programs::contents(std::string name, std::string prefix) {
  const Context context(world_);
  const auto listing = store(name).list({.prefix = prefix});
  for (std::map<std::string, std::string> objects;;) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return objects;
    for (const ListEntry& entry : page) {
      if (prefix.empty() && entry.key.starts_with(kOwnKeys)) continue;
      GODWIT_CO_TRY(objects[entry.key],
                    co_await test::read_object(context, store(name), entry.key));
    }
  }
}

}  // namespace godwit::swarm
