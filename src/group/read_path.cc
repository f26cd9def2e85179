#include "group/read_path.h"

#include <algorithm>
#include <utility>

#include "group/uncopied_reader.h"

namespace godwit::group {
namespace {

/// Returns the members of `order` that are in `peers`.
std::vector<Member*> filter_members(std::vector<Member*> order,
                                    const std::vector<replica::Peer*>& peers) {
  std::erase_if(order, [&](const Member* member) {
    return std::ranges::find(peers, member->replica.get()) == peers.end();
  });
  return order;
}

Task<ReadResult> get_at(const Context& context, const Member& member, const std::string& key,
                        const GetOptions& options, replica::IfDamaged action) {
  // GODWIT_CO_TRY would move the metadata once more, which bench/instructions.py notices.
  Result<replica::ReadResult> got = co_await member.replica->get(context, key, options, action);
  if (!got) co_return fail(std::move(got).error());
  co_return Result<ReadResult>(std::in_place, std::move(got->object), std::move(got->version),
                               member.name());
}

/// Reads a key that `member`, a replica in initial sync, lacks. Copies a small object and calls
/// `read`. Calls `stream` with an UncopiedReader for a large object, which is copied only if that
/// reader declines.
template <typename T, typename Read, typename Stream>
Task<T> read_uncopied(const Context& context, const ReplicaSet& replicas, Member& member,
                      const std::string& key, const Read& read, const Stream& stream) {
  Result<Fetched> fetched = co_await member.catch_up->ensure_key(context, key, kMaxCopiedForRead);
  // If no complete store is reachable, another incomplete store may still hold a large object.
  if (!fetched || *fetched == Fetched::too_large) {
    const UncopiedReader reader(replicas, member, key);
    GODWIT_CO_TRY(std::optional<T> streamed, co_await stream(reader));
    if (streamed) co_return *std::move(streamed);
    if (fetched) fetched = co_await member.catch_up->ensure_key(context, key);
  }
  if (!fetched) co_return std::unexpected(std::move(fetched).error());
  co_return co_await read(member);
}

/// Reads the stores in `order` until one has the version `options.at_least` or a newer version.
template <typename T, typename Read, typename Stream>
Task<T> read_first(const Context& context, const ReplicaSet& replicas,
                   const std::vector<Member*>& order, const std::string& key,
                   const ReadOptions& options, const Read& read, const Stream& stream) {
  Error error = Error(Code::unavailable, "no store has this version yet").with(Retry::later);
  for (Member* const member : order) {
    // Test this first: the initial sync may copy the key and finish during the read.
    const bool lacked_keys = member->lacks_keys;
    Result<T> got = co_await read(*member);
    if (lacked_keys && replica::is_not_found(got)) {
      got = co_await read_uncopied<T>(context, replicas, *member, key, read, stream);
    }
    if (got && !(got->version < options.at_least.value_or(Version()))) co_return got;
    const bool is_absent = !got && got.error().code() == Code::not_found;
    if (got || (is_absent && options.at_least)) continue;
    error = std::move(got).error();
    if (is_absent || !may_succeed_elsewhere(error)) break;
  }
  co_return std::unexpected(std::move(error));
}

/// Lists one replica, omitting keys under ".godwit/" unless the prefix selects records or parts. If
/// the replica fails, continues on the next replica after the last listed key.
class FallbackListing final : public Listing {
 public:
  FallbackListing(Result<std::vector<Member*>> order, ListOptions range)
      : order_(std::move(order)), range_(std::move(range)) {
    const auto has_all_keys = [](const Member* member) { return !member->lacks_keys; };
    if (order_) std::ranges::stable_partition(*order_, has_all_keys);
  }

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (!order_) co_return std::unexpected(order_.error());
    while (true) {
      auto page = co_await next_page(context, *(*order_)[current_]);
      if (!page) {
        listing_.reset();
        if (current_ + 1 == order_->size() || !may_succeed_elsewhere(page.error())) co_return page;
        ++current_;
        continue;
      }
      const bool is_end = page->empty();
      if (!is_end) range_.start_after = page->back().key;
      std::erase_if(*page, [this](const ListEntry& entry) {
        return !catalog::is_listed(entry.key, range_.prefix);
      });
      if (is_end || !page->empty()) co_return page;
    }
  }

 private:
  Task<std::vector<ListEntry>> next_page(const Context& context, const Member& member) {
    replica::Replica& replica = *member.replica;
    GODWIT_CO_CHECK(co_await replica.until(context, replica::Ready::open));
    GODWIT_CO_CHECK(co_await member.catch_up->ensure_range(context));
    if (!listing_) listing_ = replica.list(range_);
    co_return co_await listing_->next(context);
  }

  Result<std::vector<Member*>> order_;
  ListOptions range_;        ///< the part that remains to be listed
  std::size_t current_ = 0;  ///< index in `order_` of the store being listed
  std::unique_ptr<Listing> listing_;
};

}  // namespace

Result<std::vector<Member*>> ReadPath::candidates(const ReadOptions& options) const {
  if (options.from.empty()) {
    GODWIT_CHECK(replicas_.check_membership());
    return replicas_.nearest(options.region);
  }
  GODWIT_TRY(Member* const from, replicas_.find(options.from));
  return std::vector{from};
}

/// Returns the local stores that can serve a read of `key`, in order of preference.
Task<std::vector<Member*>> ReadPath::holders(const Context& context, const std::string& key,
                                             const ReadOptions& options) const {
  GODWIT_CO_TRY(std::vector<Member*> order, candidates(options));
  const GroupOptions& group = replicas_.options();
  const auto may_vote = [](const Member* member) { return member->replica->self().may_vote; };
  const bool is_one_enough = group.read_quorum == 1 &&
                             (!quorums_overlap(replicas_) || std::ranges::all_of(order, may_vote));
  if (is_one_enough || !options.from.empty()) co_return order;
  std::ranges::stable_partition(order, may_vote);
  QuorumRead read{.key = key,
                  .quorum = group.read_quorum,
                  .timeout = group.health_check_timeout,
                  .policy = group.policy};
  for (const Member* const member : order) read.order.push_back(member->replica.get());
  std::ranges::copy(replicas_.remote_peers(), std::back_inserter(read.order));
  GODWIT_CO_TRY(const NewestVersion newest, co_await find_newest(context, read));
  if (!newest.version) {
    co_return fail(Error(Code::not_found, "no such object").at({.operation = "get", .key = key}));
  }
  const std::vector<Member*> local = filter_members(order, newest.holders);
  if (!local.empty()) co_return local;
  order = filter_members(std::move(order), newest.responders);
  if (order.empty()) {
    co_return fail(
        Error(Code::unavailable, "no store of this node is reachable").with(Retry::later));
  }
  order.resize(1);
  const auto& sources = newest.holders.empty() ? newest.responders : newest.holders;
  CatchUp& catch_up = *order.front()->catch_up;
  GODWIT_CO_CHECK(co_await catch_up.ensure_version(context, key, newest.version->dot, sources));
  co_return order;
}

Task<ReadResult> ReadPath::get(const Context& context, const std::string& key,
                               const ReadOptions& options) {
  GODWIT_CO_TRY(const std::vector<Member*> order, co_await holders(context, key, options));
  co_return co_await get_from(context, order, key, options);
}

Task<ReadResult> ReadPath::get_from(const Context& context, std::vector<Member*> order,
                                    const std::string& key, const ReadOptions& options) {
  const MonoTime begun = context.world().mono_now();
  const GetOptions get_options{.range = options.range, .if_match = {}};
  // A caller that names a store, as a drill does, wants to know what that store holds.
  const auto action =
      options.from.empty() ? replica::IfDamaged::read_elsewhere : replica::IfDamaged::fail;
  const auto read = [&](Member& from) { return get_at(context, from, key, get_options, action); };
  const auto stream = [&](const UncopiedReader& from) { return from.get(context, get_options); };
  auto got = co_await read_first<ReadResult>(context, replicas_, order, key, options, read, stream);
  if (!got) co_return got;
  counts_.read_time.add(context.world().mono_now() - begun);
  Metadata& metadata = got->object.info.metadata;
  metadata = replica::without_stamp(std::move(metadata));
  co_return got;
}

Task<Head> ReadPath::head(const Context& context, const std::string& key,
                          const ReadOptions& options) {
  GODWIT_CO_TRY(const std::vector<Member*> order, co_await holders(context, key, options));
  co_return co_await head_from(context, order, key, options);
}

Task<Head> ReadPath::head_from(const Context& context, std::vector<Member*> order,
                               const std::string& key, const ReadOptions& options) {
  const auto read = [&](Member& from) { return from.replica->head(context, key); };
  const auto stream = [&](const UncopiedReader& from) { return from.head(context); };
  auto got = co_await read_first<Head>(context, replicas_, order, key, options, read, stream);
  if (got) got->info.metadata = replica::without_stamp(std::move(got->info.metadata));
  co_return got;
}

std::unique_ptr<Listing> list_from(Result<std::vector<Member*>> order, const ListOptions& range) {
  return std::make_unique<FallbackListing>(std::move(order), range);
}

}  // namespace godwit::group
