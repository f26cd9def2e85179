#include "sim/swarm/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using enum Workload::Kind;

constexpr const char* kVault = "vault";
constexpr const char* kExpiringPrefix = "tmp/";
constexpr std::size_t kClients = 6;
/// Each client sends at most one request in this time.
constexpr Duration kRequestInterval = 700ms;
constexpr int kAnyKey = kKey | kLockableKey;

/// A request that clients send to some kinds of subject.
struct Choice {
  Verb verb;
  int kinds;
  std::size_t weight;
  std::optional<Ingredient> needs = {};
};

constexpr auto kChoices = std::to_array<Choice>({
    {Verb::put, kAnyKey, 10},
    {Verb::get, kAnyKey, 8},
    {Verb::remove, kAnyKey, 3},
    {Verb::remove_version, kKey, 6, Ingredient::versions},
    {Verb::get_version, kKey, 3, Ingredient::versions},
    {Verb::remove_version, kLockableKey, 6},
    {Verb::get_version, kLockableKey, 3},
    {Verb::list_versions, kAnyKey | kBucket, 2, Ingredient::listings},
    {Verb::set_tags, kAnyKey, 3, Ingredient::tags},
    {Verb::get_tags, kAnyKey, 2, Ingredient::tags},
    {Verb::copy, kAnyKey, 2, Ingredient::restore},
    {Verb::restore, kAnyKey, 2, Ingredient::restore},
    {Verb::set_retention, kLockableKey, 3},
    {Verb::set_hold, kLockableKey, 3},
    {Verb::set_versioning, kSettings, 4, Ingredient::suspension},
    {Verb::get_versioning, kSettings | kBucket, 2},
    {Verb::set_policy, kSettings | kBucket, 2, Ingredient::policies},
    {Verb::get_policy, kSettings | kBucket, 1, Ingredient::policies},
    {Verb::get_hidden, kSettings | kBucket, 1, Ingredient::policies},
    {Verb::create_bucket, kBucket, 1},
    {Verb::delete_bucket, kBucket, 6},
    {Verb::head_bucket, kBucket, 1},
    {Verb::get_lock, kBucket, 2, Ingredient::locks},
    {Verb::put, kBucket, 4},
    {Verb::get, kBucket, 2},
    {Verb::remove_version, kBucket, 6},
    {Verb::create_key, kAccessKey, 3},
    {Verb::revoke_key, kAccessKey, 2},
    {Verb::set_right, kAccessKey, 3},
    {Verb::use_key, kAccessKey, 3},
});

std::vector<const char*> buckets_with_rule(const Plan& plan) {
  if (!plan.has(Ingredient::lifecycle)) return {};
  if (!plan.has(Ingredient::locks)) return {kDocs};
  return {kDocs, kVault};
}

std::string location_in(const Plan& plan) {
  return plan.has(Ingredient::locations) ? sim::Cluster::kGroup : "";
}

bool names_version(Verb verb) {
  return (verb >= Verb::copy && verb <= Verb::set_hold && verb != Verb::remove) ||
         verb == Verb::get_version || verb == Verb::get_tags;
}

bool names_key(Verb verb) {
  return verb <= Verb::set_hold || (verb >= Verb::create_key && verb <= Verb::list_versions) ||
         verb == Verb::use_key;
}

}  // namespace

Workload::Workload(World& world, const Plan& plan, sim::Cluster& cluster, Client& client)
    : world_(world), plan_(plan), cluster_(cluster), client_(client) {
  if (plan.has(Ingredient::encryption)) client.use_encryption();
  if (plan.has(Ingredient::hostile_values)) client.use_hostile_values(plan.seed);
  if (plan.has(Ingredient::bit_rot)) client.use_ranges(plan.seed);
  slots_ = {{kKey},
            {kKey},
            {kKey, Ingredient::lifecycle, kExpiringPrefix},
            {kKey, Ingredient::refusals, kRefusedPrefix},
            {kKey, Ingredient::prefilled},
            {kLockableKey, Ingredient::locks},
            {kLockableKey, Ingredient::locks},
            {kSettings, plan.drawn.contains(Ingredient::suspension) ? Ingredient::suspension
                                                                    : Ingredient::policies},
            {kBucket, Ingredient::buckets},
            {kBucket, Ingredient::buckets},
            {kBucket, Ingredient::buckets},
            {kAccessKey, Ingredient::access_keys},
            {kAccessKey, Ingredient::access_keys}};
  std::erase_if(slots_,
                [&](const Slot& slot) { return slot.needs && !plan.drawn.contains(*slot.needs); });
  if (plan.drawn.contains(Ingredient::locks) && plan.drawn.contains(Ingredient::lifecycle)) {
    slots_.push_back({kLockableKey, Ingredient::locks, kExpiringPrefix});
  }
  // Each choice for the settings names its own ingredient.
  for (Slot& slot : slots_) {
    if (slot.kind == kSettings) slot.needs.reset();
  }
}

asio::awaitable<void> Workload::set_up() {
  std::vector<Request> requests{{Verb::create_bucket, kDocs}};
  if (plan_.has(Ingredient::versions))
    requests.push_back({.verb = Verb::set_versioning, .bucket = kDocs, .value = "Enabled"});
  if (plan_.has(Ingredient::locks))
    requests.push_back({.verb = Verb::create_bucket, .bucket = kVault, .value = kWithLock});
  for (const char* const bucket : buckets_with_rule(plan_)) {
    requests.push_back({.verb = Verb::set_lifecycle, .bucket = bucket, .value = kExpiringPrefix});
  }
  for (Request& request : requests) {
    if (request.verb == Verb::create_bucket) request.location = location_in(plan_);
    co_await client_.send(cluster_.nodes().front(), request);
  }
}

asio::awaitable<void> Workload::run() {
  std::vector<Duration> faults;
  for (const Episode& episode : plan_.episodes) faults.push_back(episode.start);
  return run_clients(Plan::kStart, plan_.end, std::move(faults));
}

asio::awaitable<void> Workload::run_around(Duration time) {
  return run_clients(time - 4s, time + 6s, {time - 200ms});
}

asio::awaitable<void> Workload::run_for(Duration duration) {
  const Duration now = world_.mono_now().time_since_epoch();
  return run_clients(now, now + duration, {});
}

asio::awaitable<void> Workload::transfer_slowly(Duration time) {
  (co_await world_.sleep_until(MonoTime(time), CancelToken())).value();
  const std::string key = fmt::format("{}{:02}", kLargePrefix, subjects_.size());
  subjects_.push_back({.bucket = kDocs, .key = key});
  Dice dice{plan_.seed, "slow_transfers"};
  const Bytes rate = plan_.large_size / 20;
  // Most runs deliver only whole bodies between nodes, so a slow client calls the primary's node.
  const bool is_slow = dice.chance(30);
  Node& node =
      is_slow ? cluster_.node_of(cluster_.primary()) : *dice.any_of(running_nodes(cluster_));
  Request put{Verb::put, kDocs, key};
  put.value = fmt::format("{}{}{}", key, kSized, plan_.large_size);
  if (dice.chance(50) && plan_.has(Ingredient::multipart)) put.value += kInParts;
  if (is_slow) put.bytes_per_second = rate;
  if ((co_await client_.send(node, put)).status != Status::ok) {
    // The simulated primary never learns that the client has left, and goes on uploading to one
    // target after the other. The stores may differ until that request has ended.
    (co_await world_.sleep_until(world_.mono_now() + 2 * kSlowTransfer, CancelToken())).value();
    co_return;
  }
  world_.mark("a slow transfer succeeds");
  co_await client_.send(node, {.bucket = kDocs, .key = key, .bytes_per_second = rate});
}

asio::awaitable<void> Workload::run_clients(Duration start, Duration end,
                                            std::vector<Duration> faults) {
  TaskGroup clients(world_.executor());
  const std::size_t per_node = kClients / std::min<std::size_t>(cluster_.nodes().size(), 3);
  if (plan_.has(Ingredient::backups)) clients.spawn(backups_.run(start, end));
  for (Node& node : cluster_.nodes()) {
    for (std::size_t i = 0; i < per_node; ++i) {
      // The backup tool replaces a third of the clients, so that the run takes no longer.
      if (++clients_ % 3 != 0 || !plan_.drawn.contains(Ingredient::backups))
        clients.spawn(run_client(node, clients_, start, end));
    }
  }
  for (const Duration fault : faults) {
    for (std::size_t slot = 0; slot < slots_.size() && plan_.has(Ingredient::mid_request); ++slot) {
      clients.spawn(write_at_fault(fault, slot));
    }
  }
  co_await clients.join();
}

/// Gives each interval its own dice, so that a slow response changes no later request.
asio::awaitable<void> Workload::run_client(Node& node, std::uint64_t number, Duration start,
                                           Duration end) {
  for (std::uint64_t turn = 0;; ++turn) {
    Dice dice{plan_.seed, number, turn};
    const Duration time = start + kRequestInterval * turn + dice.between(0s, kRequestInterval);
    if (time >= end) break;
    if (MonoTime(time) < world_.mono_now()) continue;
    (co_await world_.sleep_until(MonoTime(time), CancelToken())).value();
    Slot& slot = choose_slot(dice);
    co_await act(node, slot, kLastRead, dice, fmt::format("{}.{}", number, turn));
  }
}

/// Writes to a subject as a fault begins, so that the fault interrupts many kinds of request.
asio::awaitable<void> Workload::write_at_fault(Duration start, std::size_t slot) {
  Dice dice{plan_.seed, static_cast<std::uint64_t>(start.count()), slot};
  const MonoTime time(start + dice.between(0s, 200ms));
  (co_await world_.sleep_until(time, CancelToken())).value();
  Node& any_node = cluster_.nodes()[dice.below(cluster_.nodes().size())];
  Node& node = dice.chance(70) ? cluster_.node_of(cluster_.primary()) : any_node;
  const std::string name =
      fmt::format("{}-{}", std::chrono::floor<std::chrono::seconds>(start).count(), slot);
  co_await act(node, slots_[slot], kLastWrite, dice, name);
}

/// Sends at most one request, with a verb up to `last_verb`. `name` is unique in the run.
asio::awaitable<void> Workload::act(Node& node, Slot& slot, Verb last_verb, Dice dice,
                                    std::string name) {
  Dice for_renewal{dice.next()};
  if (!node.is_up || !node.takes_clients || (slot.needs && !plan_.has(*slot.needs))) co_return;
  if (slot.subject == nullptr || (slot.subject->writes_left == 0 && slot.kind != kSettings)) {
    renew(slot, for_renewal);
  }
  Subject& subject = *slot.subject;
  const std::optional<Verb> verb = choose_verb(subject, last_verb, dice);
  if (!verb) co_return;
  const bool is_write = *verb <= kLastWrite;
  const bool is_busy = subject.writes_in_flight > 0 && !subject.allows_races;
  if (is_write && (is_busy || subject.writes_left == 0)) co_return;
  const std::optional<Request> request = make_request(subject, *verb, dice, name);
  if (!request) co_return;
  if (is_write) ++subject.writes_in_flight;
  const Response response = co_await client_.send(node, *request);
  if (is_write) --subject.writes_in_flight;
  learn(subject, *request, response, dice);
  // Back off as an SDK does. Every failed write multiplies the orders that the judge must try.
  if (response.status >= Status::failed) (co_await Context(world_).sleep(1s)).value();
}

Workload::Slot& Workload::choose_slot(Dice& dice) {
  std::vector<Slot*> failed;
  for (Slot& slot : slots_) {
    const Subject* const subject = slot.subject;
    if (subject != nullptr && subject->failed_verb && subject->writes_left > 0)
      failed.push_back(&slot);
  }
  const std::uint64_t number = dice.next();
  if (dice.chance(50) && !failed.empty()) return *failed[number % failed.size()];
  return slots_[number % slots_.size()];
}

void Workload::renew(Slot& slot, Dice& dice) {
  const std::size_t number = subjects_.size();
  Subject subject{.kind = slot.kind,
                  .bucket = slot.kind == kLockableKey ? kVault : kDocs,
                  .key = fmt::format("{}k{:02}", slot.prefix, number),
                  .writes_left = 4 + dice.below(16)};
  if (slot.needs == Ingredient::prefilled) subject.bucket = kExisting;
  if (slot.kind == kSettings) subject = {.kind = kSettings, .bucket = kDocs, .writes_left = 1000};
  if (slot.kind == kBucket) subject.bucket = fmt::format("bucket{:02}", number);
  while (slot.kind == kBucket && plan_.has(Ingredient::shards) &&
         !kSimulatedShard.holds(subject.bucket))
    subject.bucket += 'x';
  if (slot.kind == kAccessKey) subject.bucket.clear();
  subject.allows_races = dice.chance(35);
  if (slot.kind == kBucket && plan_.has(Ingredient::locations) && dice.chance(40))
    subject.bucket.insert(0, kRoamingPrefix);
  slot.subject = &subjects_.emplace_back(std::move(subject));
}

std::optional<Verb> Workload::choose_verb(const Subject& subject, Verb last_verb,
                                          Dice& dice) const {
  std::vector<const Choice*> tickets;
  for (const Choice& choice : kChoices) {
    if ((choice.kinds & subject.kind) == 0 || choice.verb > last_verb) continue;
    if (!choice.needs || plan_.drawn.contains(*choice.needs))
      tickets.insert(tickets.end(), choice.weight, &choice);
  }
  const Choice& choice = *dice.any_of(tickets);
  if (dice.chance(70) && subject.kind == kBucket && !subject.seems_to_exist)
    return Verb::create_bucket;
  if (dice.chance(25) && subject.failed_verb) return subject.failed_verb;
  if (choice.needs && !plan_.has(*choice.needs)) return std::nullopt;
  return choice.verb;
}

/// Prefers the version of a failed request, and then recent versions. Returns null if none is
/// known.
const ShownVersion* Workload::choose_version(const Subject& subject, Verb verb, Dice& dice) {
  const bool wants_focus = dice.chance(verb == subject.failed_verb ? 25 : 60);
  const bool includes_deleted = dice.chance(verb > kLastWrite ? 50 : 5);
  const std::size_t age = dice.below(1 + dice.below(5));
  std::vector<const ShownVersion*> versions;
  for (const ShownVersion& version : subject.versions) {
    if (wants_focus && version.id == subject.focus) return &version;
    if (includes_deleted || std::ranges::count(subject.deleted, version.id) == 0)
      versions.push_back(&version);
  }
  if (versions.empty()) return nullptr;
  return versions[versions.size() - 1 - std::min(age, versions.size() - 1)];
}

std::optional<Request> Workload::make_request(Subject& subject, Verb verb, Dice& dice,
                                              const std::string& name) const {
  Request request{verb, subject.bucket, names_key(verb) ? subject.key : ""};
  const auto sometimes = [&](Ingredient needed, std::size_t percent) {
    return dice.chance(percent) && plan_.has(needed);
  };
  if (names_version(verb)) {
    const ShownVersion* const version = choose_version(subject, verb, dice);
    if (version == nullptr) return std::nullopt;
    request.version = version->id;
    if (verb == Verb::copy || verb == Verb::restore) {
      // The content of the null version can change before the copy reads the version.
      if (version->id == kNullId || version->content.empty()) return std::nullopt;
      // A restore keeps the multipart ETag of an encrypted version, and not that of a plain one.
      if (verb == Verb::restore && plan_.has(Ingredient::encryption) &&
          version->content.ends_with(kInParts))
        return std::nullopt;
      request.value = version->content.substr(0, version->content.find(kInParts));
    }
  }
  switch (verb) {
    case Verb::put:
      request.value = "v" + name;
      if (subject.kind == kBucket) {
        request.lock.is_retained = sometimes(Ingredient::locks, 10);
        break;
      }
      if (plan_.drawn.contains(Ingredient::hostile_values) &&
          sometimes(Ingredient::hostile_values, 10))
        request.value = with_hostile_size(subject, request.value, dice);
      if (plan_.drawn.contains(Ingredient::bit_rot) && sometimes(Ingredient::bit_rot, 8) &&
          !request.value.contains(kSized))
        request.value += fmt::format("{}{}", kSized, Client::kTwoBlocks);
      if (dice.chance(50) && !request.value.contains(kSized))
        request.value += fmt::format("{}{}", kSized, kSmallInlineLimit - 1 + dice.below(8));
      if (sometimes(Ingredient::multipart, 30)) request.value += kInParts;
      if (sometimes(Ingredient::conditions, 40)) request.expected = subject.content;
      if (subject.kind == kLockableKey) request.lock = {dice.chance(15), dice.chance(10)};
      break;
    case Verb::set_tags: request.value = "t" + name; break;
    case Verb::set_hold: request.value = dice.chance(60) ? "ON" : "OFF"; break;
    case Verb::create_bucket:
      request.value = sometimes(Ingredient::locks, 70) ? kWithLock : "";
      if (!subject.bucket.starts_with(kRoamingPrefix) || dice.chance(50))
        request.location = location_in(plan_);
      break;
    case Verb::set_versioning: request.value = dice.chance(60) ? "Enabled" : "Suspended"; break;
    case Verb::set_policy:
      if (dice.chance(80)) request.value = subject.secret = "hidden-" + name;
      break;
    case Verb::create_key: request.value = "the-secret-key-of-" + name; break;
    case Verb::set_right: request.value = dice.chance(60) ? kAllow : ""; break;
    case Verb::get_hidden:
    case Verb::use_key: request.value = subject.secret.empty() ? "unknown" : subject.secret; break;
    default: break;
  }
  return request;
}

/// Chooses an empty body, or a size at which godwit changes how it buffers, encrypts or pushes.
std::string Workload::with_hostile_size(Subject& subject, const std::string& content, Dice& dice) {
  constexpr std::array kLimits{4 * kKiB, 16 * kKiB, 64 * kKiB, 256 * kKiB};
  // The judge tells the puts of a key apart by their contents, and all empty bodies are equal.
  if (dice.chance(30) && !std::exchange(subject.has_been_empty, true)) return {kSized, '0'};
  const Bytes limit = dice.any_of(kLimits);
  return fmt::format("{}{}{}", content, kSized, limit - 1 + dice.below(3));
}

void Workload::learn(Subject& subject, const Request& request, const Response& response,
                     Dice& dice) {
  const bool is_write = request.verb <= kLastWrite;
  if (is_write && response.status >= Status::failed) {
    if (!std::exchange(subject.failed_verb, request.verb) && dice.chance(85)) {
      subject.writes_left = std::min(subject.writes_left, dice.below(4));
    }
    subject.focus = request.version;
  }
  if (response.error == "NoSuchKey" && request.verb == Verb::get) subject.content.clear();
  if (response.error == "NoSuchBucket") subject.seems_to_exist = false;
  if (response.error.starts_with("BucketAlready")) subject.seems_to_exist = true;
  if (response.status != Status::ok) return;
  if (is_write && subject.writes_left > 0) --subject.writes_left;
  if (is_write) subject.seems_to_exist = request.verb != Verb::delete_bucket;
  if (request.verb == Verb::create_key) subject.secret = request.value;
  if (request.verb == Verb::remove_version) subject.deleted.push_back(request.version);
  if (request.verb <= Verb::remove) subject.content = request.value;
  if (request.verb == Verb::get) subject.content = response.versions.front().content;
  for (const ShownVersion& version : response.versions) {
    if (is_write) std::erase(subject.deleted, version.id);
    if (std::ranges::count(subject.versions, version.id, &ShownVersion::id) == 0)
      subject.versions.push_back(version);
  }
}

asio::awaitable<void> Workload::stop_expiry() {
  for (const char* const bucket : buckets_with_rule(plan_)) {
    co_await client_.send(*running_nodes(cluster_).front(), {Verb::set_lifecycle, bucket});
  }
}

asio::awaitable<void> Workload::read_everything() {
  const std::vector<Node*> nodes = running_nodes(cluster_);
  TaskGroup readers(world_.executor());
  readers.spawn(backups_.read_everything());
  const Subject vault{.kind = kSettings, .bucket = kVault};
  if (plan_.has(Ingredient::locks)) readers.spawn(read_subject(vault, *nodes.front()));
  std::size_t turn = 0;
  for (const Subject& subject : subjects_) {
    // Every node has its own copy of the settings, so read the settings everywhere.
    const std::size_t reads = (subject.kind & kAnyKey) != 0 ? 1 : nodes.size();
    for (std::size_t i = 0; i < reads; ++i)
      readers.spawn(read_subject(subject, *nodes[++turn % nodes.size()]));
  }
  co_await readers.join();
}

asio::awaitable<void> Workload::read_subject(const Subject& subject, Node& node) {
  const std::string secret = subject.secret.empty() ? "unknown" : subject.secret;
  if (subject.kind == kAccessKey) {
    co_await client_.send(node, {.verb = Verb::use_key, .key = subject.key, .value = secret});
    co_return;
  }
  if ((subject.kind & kAnyKey) == 0) {
    for (const Verb verb :
         {Verb::head_bucket, Verb::get_lock, Verb::get_versioning, Verb::get_policy}) {
      co_await client_.send(node, {verb, subject.bucket});
    }
    co_await client_.send(node,
                          {.verb = Verb::get_hidden, .bucket = subject.bucket, .value = secret});
  }
  if (subject.key.empty()) co_return;
  const Response listing =
      co_await client_.send(node, {Verb::list_versions, subject.bucket, subject.key});
  co_await client_.send(node, {Verb::get, subject.bucket, subject.key});
  std::set<std::string> ids(subject.deleted.begin(), subject.deleted.end());
  for (const ShownVersion& version : listing.versions) ids.insert(version.id);
  for (const std::string& id : ids) {
    co_await client_.send(node, {Verb::get_version, subject.bucket, subject.key, id});
    if (plan_.has(Ingredient::tags) || plan_.has(Ingredient::hostile_values))
      co_await client_.send(node, {Verb::get_tags, subject.bucket, subject.key, id});
  }
}

asio::awaitable<void> Workload::write_everywhere() {
  const std::vector<Node*> nodes = running_nodes(cluster_);
  for (Node* const node : nodes) {
    co_await client_.send(
        *node, {.verb = Verb::put, .bucket = kDocs, .key = "last-" + node->name, .value = "last"});
  }
}

}  // namespace godwit::swarm
