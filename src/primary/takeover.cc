#include "primary/takeover.h"

#include <algorithm>
#include <utility>

namespace godwit::primary {
namespace {

constexpr Duration kSourceTimeout = std::chrono::seconds(1);
constexpr Duration kBetweenQuestions = std::chrono::milliseconds(20);

}  // namespace

/// Returns the sources, which are reset in each new epoch. A store added during an epoch is not a
/// source, because it has acknowledged nothing.
std::deque<Takeover::Source>& Takeover::sources() {
  if (std::exchange(epoch_, role_.epoch()) == role_.epoch()) return sources_;
  const bool is_elsewhere = lease_ != nullptr && lease_->find(role_.primary()) != nullptr;
  for (replica::Peer* const peer : stores_.replicas().peers()) {
    if (std::ranges::count(sources_, peer, &Source::peer) > 0) continue;
    sources_.push_back(
        {.peer = peer, .member = stores_.replicas().find(peer->name()).value_or(nullptr)});
  }
  for (Source& each : sources_) {
    const bool is_read = is_elsewhere || each.peer->name() == role_.primary();
    each = {.peer = each.peer, .member = each.member, .is_read = is_read};
  }
  return sources_;
}

bool Takeover::counts(const Source& source) const {
  const bool is_removed = source.member != nullptr && source.member->is_removed;
  return !source.is_read && !is_removed && !role_.state().fenced.contains(source.peer->name());
}

bool Takeover::is_asked(const Source& source) const {
  if (!counts(source)) return false;
  return lease_ == nullptr || world_.mono_now() < lease_->find(source.peer->name())->answers_until;
}

bool Takeover::is_done() {
  return std::ranges::none_of(sources(), [this](const Source& each) {
    // A node that has never responded has delivered no feed entries either.
    return is_asked(each) || (counts(each) && each.peer->self().id != 0);
  });
}

bool Takeover::is_rebuilding() {
  return std::ranges::any_of(sources(), [this](const Source& each) {
    const Member* const member = each.member;
    return counts(each) && member != nullptr && member->replica->verifier().is_renewed() &&
           member->health.health() != Health::unhealthy;
  });
}

/// Reconciles `key` at a source whose catalog was lost, and so does not know the key yet.
Task<void> Takeover::until_compared(const Context& context, const Member& primary,
                                    const Source& source, const std::string& key) const {
  const Member* const member = source.member;
  if (!counts(source) || member == nullptr) co_return Result<void>();
  // All local catalogs are renewed before any store opens, so wait for the primary to open.
  GODWIT_CO_CHECK(co_await primary.replica->verifier().until_open(context));
  replica::StoreTrust& verifier = member->replica->verifier();
  if (!verifier.is_renewed() || member->health.health() != Health::unknown)
    co_return Result<void>();
  auto known = co_await member->replica->reconciler().reconcile(context, key);
  // Skip a store that turned out to be unreachable.
  if (member->health.health() != Health::unknown) co_return Result<void>();
  co_return known;
}

/// Returns the source's state of `key`. Returns nullopt if the source is not needed, or if it is
/// unreachable and its feed has delivered no unapplied change of the key.
Task<std::optional<catalog::FeedEntry>> Takeover::ask(const Context& context, const Member& primary,
                                                      const Source& source,
                                                      const std::string& key) const {
  GODWIT_CO_CHECK(co_await until_compared(context, primary, source, key));
  while (is_asked(source)) {
    const MonoTime begun = world_.mono_now();
    const Context patient = context.with_timeout(kSourceTimeout);
    auto known = co_await source.peer->read_key(patient, key);
    if (known) co_return *std::move(known);
    (void)co_await world_.sleep_until(begun + kBetweenQuestions, context.cancel());
    if (known.error().retry() == Retry::later && context.check()) continue;
    co_return fail(std::move(known).error().with(Outcome::not_applied));
  }
  const catalog::FeedEntry* const offer =
      counts(source) ? stores_.replicas().follower(primary, *source.peer).queue().find(key)
                     : nullptr;
  if (offer == nullptr) co_return std::nullopt;
  co_return *offer;
}

Task<void> Takeover::fetch(const Context& context, const Member& primary, const std::string& key) {
  const std::deque<Source> others = sources();
  for (const Source& source : others) {
    GODWIT_CO_TRY(const auto known, co_await ask(context, primary, source, key));
    if (!known) continue;
    GODWIT_CO_TRY(const auto own,
                  co_await primary.replica->record_of(key, replica::Pending::left_out));
    // Apply a delete even if the primary has no version: the deleted version may be in flight.
    const bool is_removal = known->position != 0 && known->record.versions.empty();
    if (!is_removal && !is_news(known->record, own)) continue;
    world_.mark("a new primary fetches a key ahead of the feed");
    auto fetched =
        co_await stores_.replicas().follower(primary, *source.peer).replicate_now(context, *known);
    if (!fetched) co_return fail(std::move(fetched).error().with(Outcome::not_applied));
  }
  co_return Result<void>();
}

Task<catalog::Clock> Takeover::known_of(const Context& context, const Member& primary,
                                        const std::string& key) {
  catalog::Clock all;
  const std::deque<Source> others = sources();
  for (const Source& source : others) {
    GODWIT_CO_TRY(const auto known, co_await ask(context, primary, source, key));
    if (!known) continue;
    all.join(known->record.context);
    for (const catalog::Version& each : known->record.versions) {
      (void)stores_.replicas().clock().observe(each.time, world_.wall_now());
    }
  }
  co_return all;
}

asio::awaitable<void> Takeover::run(Context context) {
  while (context.check()) {
    for (std::size_t i = 0; i < sources().size(); ++i) (void)co_await advance(context, sources_[i]);
    const bool is_busy =
        std::ranges::any_of(sources(), [this](const Source& each) { return is_asked(each); });
    (void)co_await role_.until_changed(context, is_busy ? kBetweenQuestions : kSourceTimeout);
  }
}

Task<void> Takeover::advance(const Context& context, Source& source) {
  const std::uint32_t epoch = role_.epoch();
  replica::Peer& peer = *source.peer;
  const catalog::ReplicaId feed = peer.self().id;
  if (epoch_ != epoch || source.is_read || feed == 0) co_return Result<void>();
  // A store's feed reflects the store's contents only after its first check.
  const Member* const member = source.member;
  const bool waits =
      member != nullptr && (member->health.health() == Health::unknown || member->is_removed);
  if (waits) co_return Result<void>();
  const Context patient = context.with_timeout(kSourceTimeout);
  if (source.feed != feed) {
    // Until a node learns of this epoch, it may still acknowledge writes of the former primary.
    const auto* const node = lease_ == nullptr ? nullptr : lease_->find(peer.name());
    if (node != nullptr && (node->failure || node->heard.state.epoch != epoch))
      co_return Result<void>();
    GODWIT_CO_TRY(const catalog::Page end,
                  co_await peer.read_feed(patient, catalog::kEndOfFeed, 1));
    if (epoch != role_.epoch()) co_return Result<void>();
    source = {.peer = &peer, .member = member, .feed = feed, .end = end.end};
  }
  GODWIT_CO_TRY(const Member* const primary, stores_.replicas().find(role_.primary()));
  if (!stores_.replicas().follower(*primary, peer).has_all_up_to(source.end))
    co_return Result<void>();
  const PrimaryRole::Edit rejoin = [&](GroupState& state) -> Result<void> {
    if (state.epoch == epoch) state.fenced.erase(peer.name());
    return {};
  };
  if (role_.state().fenced.contains(peer.name())) {
    GODWIT_CO_CHECK(co_await role_.change(patient, rejoin));
  }
  if (epoch == role_.epoch()) source.is_read = true;
  co_return Result<void>();
}

}  // namespace godwit::primary
