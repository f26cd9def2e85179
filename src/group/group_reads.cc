#include "group/group.h"

#include <algorithm>
#include <utility>

#include "clock/version.h"
#include "group/health.h"

namespace godwit::group {
namespace {

/// Initial delay before asking again for a version not yet in a source's catalog. Doubles.
constexpr Duration kFirstAgain = std::chrono::milliseconds(1);

std::vector<Member*> among(std::vector<Member*> order, const std::vector<replica::Peer*>& peers) {
  std::erase_if(order, [&](const Member* each) {
    return std::ranges::find(peers, each->replica.get()) == peers.end();
  });
  return order;
}

/// Returns the first result in `order` that satisfies `options.at_least`, and its store.
template <typename T, typename Read>
Task<std::pair<T, const Member*>> read_first(const std::vector<Member*>& order,
                                             const ReadOptions& options, const Read& read) {
  Error last = Error(Code::unavailable, "no store has this version yet").with(Retry::later);
  for (Member* const member : order) {
    Result<T> got = co_await read(*member);
    if (got && !(got->version < options.at_least.value_or(Version()))) {
      co_return std::pair<T, const Member*>(*std::move(got), member);
    }
    const bool is_absent = !got && got.error().code() == Code::not_found;
    if (got || (is_absent && options.at_least)) continue;
    last = std::move(got).error();
    if (is_absent || !goes_on(last)) break;
  }
  co_return std::unexpected(std::move(last));
}

}  // namespace

Result<std::vector<Member*>> Group::readers(const ReadOptions& options) const {
  if (options.from.empty()) {
    GODWIT_CHECK(check_membership());
    return nearest(options.region);
  }
  GODWIT_TRY(Member* const from, find(options.from));
  return std::vector{from};
}

/// Returns the local stores that can serve a read of `key`, in order of preference.
Task<std::vector<Member*>> Group::holders(const Context& context, const std::string& key,
                                          const ReadOptions& options) const {
  GODWIT_CO_TRY(std::vector<Member*> order, readers(options));
  const auto may_vote = [](const Member* each) { return each->replica->self().may_vote; };
  const bool is_one_enough =
      options_.read_quorum == 1 && (!quorums_overlap() || std::ranges::all_of(order, may_vote));
  if (is_one_enough || !options.from.empty()) co_return order;
  std::ranges::stable_partition(order, may_vote);
  Question question{.key = key,
                    .quorum = options_.read_quorum,
                    .patience = options_.health_check_timeout,
                    .policy = options_.policy};
  for (const Member* const each : order) question.order.push_back(each->replica.get());
  std::ranges::copy(remote_peers(), std::back_inserter(question.order));
  GODWIT_CO_TRY(const Newest newest, co_await find_newest(context, question));
  if (!newest.version) {
    co_return fail(Error(Code::not_found, "no such object").at({.operation = "get", .key = key}));
  }
  const std::vector<Member*> own = among(order, newest.holders);
  if (!own.empty()) co_return own;
  order = among(std::move(order), newest.answered);
  if (order.empty()) {
    co_return fail(
        Error(Code::unavailable, "no store of this node is reachable").with(Retry::later));
  }
  order.resize(1);
  GODWIT_CO_CHECK(co_await replicate_newest(context, key, newest, *order.front()));
  co_return order;
}

/// Read repair: copies the result of a quorum read to the store `to`.
Task<void> Group::replicate_newest(const Context& context, const std::string& key,
                                   const Newest& newest, const Member& to) const {
  const auto& sources = newest.holders.empty() ? newest.answered : newest.holders;
  for (Duration pause = kFirstAgain;; pause *= 2) {
    const std::vector<Follower*> followers = followers_;
    for (Follower* const follower : followers) {
      const bool is_source = std::ranges::find(sources, &follower->peer()) != sources.end();
      if (&follower->member() != &to || !is_source) continue;
      GODWIT_CO_TRY(const catalog::FeedEntry known,
                    co_await follower->peer().read_key(context, key));
      GODWIT_CO_CHECK(co_await follower->replicate_now(context, known));
    }
    // A source's store may hold the version before the source's catalog has recorded it.
    GODWIT_CO_TRY(const auto record,
                  co_await to.replica->record_of(key, replica::Pending::left_out));
    if (record.context.covers(newest.version->dot)) co_return Result<void>();
    GODWIT_CO_CHECK(co_await context.sleep(pause));
  }
}

Task<Answer> Group::get(const Context& context, const std::string& key,
                        const ReadOptions& options) {
  GODWIT_CO_TRY(const std::vector<Member*> order, co_await holders(context, key, options));
  co_return co_await get_from(context, order, key, options);
}

Task<Answer> Group::get_from(const Context& context, std::vector<Member*> order,
                             const std::string& key, const ReadOptions& options) {
  const MonoTime begun = world_.mono_now();
  const GetOptions what{.range = options.range, .if_match = {}};
  const auto read = [&](Member& from) { return from.replica->get(context, key, what); };
  GODWIT_CO_TRY(auto got, co_await read_first<replica::Got>(order, options, read));
  counts_.read_time.add(world_.mono_now() - begun);
  Metadata& metadata = got.first.object.info.metadata;
  metadata = replica::without_stamp(std::move(metadata));
  co_return Answer{std::move(got.first.object), std::move(got.first.version), got.second->name()};
}

Task<Head> Group::head(const Context& context, const std::string& key, const ReadOptions& options) {
  GODWIT_CO_TRY(const std::vector<Member*> order, co_await holders(context, key, options));
  co_return co_await head_from(context, order, key, options);
}

Task<Head> Group::head_from(const Context& context, std::vector<Member*> order,
                            const std::string& key, const ReadOptions& options) {
  const auto read = [&](Member& from) { return from.replica->head(context, key); };
  GODWIT_CO_TRY(auto got, co_await read_first<Head>(order, options, read));
  Metadata& metadata = got.first.info.metadata;
  metadata = replica::without_stamp(std::move(metadata));
  co_return std::move(got.first);
}

/// Lists one store, omitting keys under ".godwit/". If the store fails, continues on the next store
/// after the last listed key.
class Group::Walk final : public Listing {
 public:
  Walk(Result<std::vector<Member*>> order, ListOptions range)
      : order_(std::move(order)), range_(std::move(range)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (!order_) co_return std::unexpected(order_.error());
    while (true) {
      auto page = co_await next_of(context, *(*order_)[asked_]->replica);
      if (!page) {
        listing_.reset();
        if (asked_ + 1 == order_->size() || !goes_on(page.error())) co_return page;
        ++asked_;
        continue;
      }
      const bool is_end = page->empty();
      if (!is_end) range_.start_after = page->back().key;
      std::erase_if(*page, [](const ListEntry& each) { return each.key.starts_with(kOwnKeys); });
      if (is_end || !page->empty()) co_return page;
    }
  }

 private:
  /// Fails while the store is being refilled, as a partial listing would pass for a full one.
  Task<std::vector<ListEntry>> next_of(const Context& context, replica::Replica& replica) {
    GODWIT_CO_CHECK(co_await replica.verifier().until_open(context));
    const std::string folder = range_.prefix.substr(0, range_.prefix.rfind('/') + 1);
    if (!can_hold(replica.store(), folder + "a")) co_return std::vector<ListEntry>();
    if (!listing_) listing_ = replica.store().list(range_);
    auto page = co_await listing_->next(context);
    if (!replica.verifier().lacks_objects()) co_return page;
    co_return fail(Code::unavailable,
                   replica.name() + " is in initial sync and cannot be listed yet");
  }

  Result<std::vector<Member*>> order_;
  ListOptions range_;  ///< the part that remains to be listed
  std::size_t asked_ = 0;
  std::unique_ptr<Listing> listing_;
};

std::unique_ptr<Listing> Group::list(const ListOptions& range, const ReadOptions& options) {
  return std::make_unique<Walk>(readers(options), range);
}

std::unique_ptr<Listing> Group::list_of(Result<std::vector<Member*>> order,
                                        const ListOptions& range) {
  return std::make_unique<Walk>(std::move(order), range);
}

}  // namespace godwit::group
