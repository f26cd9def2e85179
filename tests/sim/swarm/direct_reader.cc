#include "sim/swarm/direct_reader.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "store/objects.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

/// An object is read again after this time, because damage need not change its listing.
constexpr Duration kMaxDigestAge = std::chrono::seconds(5);

}  // namespace

asio::awaitable<void> DirectReader::stop() {
  stopped_.cancel();
  co_await task_.join();
}

asio::awaitable<void> DirectReader::run(Duration interval) {
  const Context until_stopped = context_.with_cancel(stopped_.token());
  for (bool is_running = true; is_running;) {
    is_running = (co_await until_stopped.sleep(interval)).has_value();
    for (const auto* const names : {&cluster_.options().stores, &cluster_.options().spares}) {
      for (const std::string& name : *names) {
        // A store whose machine is off shows nothing.
        if (auto sighting = co_await read_store(name)) sightings_.push_back(*std::move(sighting));
      }
    }
  }
}

Task<Sighting> DirectReader::read_store(std::string name) {
  Sighting sighting{.store = name, .start = now(), .has_no_lag = has_no_lag(name)};
  if (sighting.has_no_lag) context_.world().mark("a direct reader reads a store without lag");
  const std::unique_ptr<Store> store = cluster_.view_of(name);
  const auto listing = store->list({.page_size = 1'000'000});
  GODWIT_CO_TRY(const std::vector<ListEntry> entries, co_await listing->next(context_));
  for (const ListEntry& entry : entries) {
    const bool is_bucket = entry.size == 0 && entry.key.find('/') + 1 == entry.key.size();
    if (is_bucket || entry.key.starts_with(kOwnKeys)) continue;
    Digest& digest = digests_[name][entry.key];
    if (digest.listed != entry || now() > digest.time + kMaxDigestAge) {
      const Result<std::string> body = co_await test::read_object(context_, *store, entry.key);
      if (!body && body.error().code() == Code::not_found) continue;
      if (!body && body.error().code() != Code::corrupted) co_return fail(body.error());
      digest = {entry, now(), body ? to_hex(md5(as_bytes(*body))) : "of a damaged object"};
    }
    sighting.contents[entry.key.substr(0, entry.key.find(kSuffixMark))] = digest.md5;
  }
  sighting.end = now();
  co_return sighting;
}

/// The primary's own store counts as without lag if all targets do.
bool DirectReader::has_no_lag(const std::string& store) {
  if (cluster_.options().topology != Topology::primary_replica) return false;
  cluster_.promotions();  // dates a failover no later than the first sighting after it
  const std::string primary = cluster_.primary();
  const sim::Cluster::Node& node = cluster_.node_of(primary);
  if (!node.is_up || node.world->is_frozen()) return false;
  const GroupStatus status = node.replicas().status();
  if (status.primary != primary || status.primary_health != Health::healthy) return false;
  const auto is_current = [](const TargetStatus& target) {
    return target.health == Health::healthy && target.caught_up && target.lag == Duration::zero();
  };
  // The lag does not cover the installs. Only a write with `others_write` awaits its install.
  if (!cluster_.options().detection.others_write) return false;
  if (store == primary)
    return status.primary_holes == 0 && std::ranges::all_of(status.targets, is_current);
  const auto target = std::ranges::find(status.targets, store, &TargetStatus::name);
  return target != status.targets.end() && is_current(*target);
}

std::string DirectReader::content_of(const std::string& digest) const {
  std::string content;
  for (const Client* const client : clients_) {
    content = client->content_of(digest);
    if (!content.starts_with(Client::kUnknownContent)) break;
  }
  return content;
}

Sightings DirectReader::sightings() const {
  Sightings all = sightings_;
  for (Sighting& sighting : all) {
    for (auto& [path, content] : sighting.contents) content = content_of(content);
  }
  return all;
}

bool DirectReader::sees_everywhere(const std::map<std::string, std::string>& contents) const {
  return std::ranges::all_of(cluster_.options().stores, [&](const std::string& store) {
    const auto last =
        std::ranges::find(sightings_.rbegin(), sightings_.rend(), store, &Sighting::store);
    return last != sightings_.rend() && std::ranges::all_of(contents, [&](const auto& object) {
             const auto seen = last->contents.find(object.first);
             return object.second == (seen == last->contents.end() ? "" : content_of(seen->second));
           });
  });
}

std::vector<Violation> DirectReader::judge(Duration unsettled_from) const {
  const Sightings all = sightings();
  if (all.empty()) return {};
  History history;
  for (const Client* const client : clients_)
    std::ranges::copy(client->history(), std::back_inserter(history));
  std::vector<Violation> violations;
  const std::optional<Violation> foreign_body = judge_bodies(history, all);
  // A name that the store refuses counts as installed.
  std::erase_if(history,
                [](const Operation& each) { return each.request.key.starts_with(kRefusedPrefix); });
  for (const auto& found : {foreign_body, judge_currency(history, all, unsettled_from)}) {
    if (found) violations.push_back(*found);
  }
  return violations;
}

}  // namespace godwit::swarm
