#include "primary/nodes/node_group.h"

namespace godwit::log {
namespace {

template <class T>
Result<T> flatten(Result<Result<T>> answer) {
  return answer ? *std::move(answer) : fail(std::move(answer).error());
}

bool may_be_local(const std::string& key, const ReadOptions& options) {
  return options.may_be_local && options.preference != ReadPreference::primary &&
         replica::kind_of(key).is_user_data;
}

WriteCall call_for(const std::string& key, const replica::Operation& operation,
                   const WriteParams& options) {
  WriteCall call{key, options};
  const auto take = [&operation]<class T>(std::optional<T>& field) {
    if (const T* const own = std::get_if<T>(&operation)) field = *own;
  };
  take(call.delete_version);
  take(call.set_lock);
  take(call.set_label);
  take(call.set_class);
  take(call.create_bucket);
  take(call.delete_bucket);
  call.confirms_protections = replica::is_any<replica::ConfirmProtections>(operation);
  return call;
}

}  // namespace

/// Runs `here` or `there`. `may_repeat` is null for a read.
template <class T>
Task<T> NodeGroup::route(const Context& context, std::function<Task<T>()> here,
                         std::function<RemoteNode::Answer<T>(RemoteNode&)> there,
                         std::function<bool(const Error&)> may_repeat) {
  constexpr int kMaxAttempts = 32;
  constexpr Duration kPause = std::chrono::milliseconds(100);
  for (int attempts = 1;; ++attempts) {
    GODWIT_CO_TRY(RemoteNode* const primary, co_await stores_.locate(context));
    const std::uint32_t epoch = stores_.roles().state().epoch;
    Result<Result<T>> answer;
    if (primary != nullptr) {
      answer = co_await there(*primary);
    } else {
      answer = co_await here();
    }
    const bool is_lost = !answer;
    const bool has_moved = stores_.roles().state().epoch != epoch;
    Result<T> result = flatten(std::move(answer));
    // The catalog of a former primary can show entries that were never committed.
    const bool is_suspect = has_moved && !may_repeat && primary == nullptr;
    if (!is_suspect && (result || (!is_lost && !has_moved))) co_return result;
    if (may_repeat && !may_repeat(result.error())) co_return result;
    if (attempts == kMaxAttempts || !context.check())
      co_return result ? fail(primary_has_moved()) : std::move(result);
    if (!has_moved) std::ignore = co_await context.sleep(kPause);  // `locate` checks the context.
  }
}

Task<Receipt> NodeGroup::apply(const Context& context, const std::string& key,
                               replica::Operation operation, const WriteParams& options) {
  const auto* const put = std::get_if<replica::Put>(&operation);
  transfer::PrefetchedBody* const bytes = put != nullptr ? put->body : nullptr;
  ClientStream stream(operation);
  const auto there = [&](RemoteNode& primary) -> RemoteNode::Answer<Receipt> {
    WriteCall call = call_for(key, operation, options);
    co_return co_await primary.write(context, std::move(call), bytes);
  };
  co_return co_await route<Receipt>(
      context, [&] { return own_.apply(context, key, operation, options, stream); }, there,
      [&](const Error& error) {
        return error.outcome() == Outcome::not_applied && stream.is_unread();
      });
}

bool NodeGroup::has_local_store(group::RequestKind kind) const {
  const LocalReads& reads = stores_.local_reads();
  return !stores_.has_primary() &&
         (reads.is_recent() || (kind == group::RequestKind::download && reads.is_leased()));
}

/// Runs `read` at this node's target, or returns nothing if the read needs the primary.
template <class T>
asio::awaitable<std::optional<Result<T>>> NodeGroup::read_locally(
    const Context& context, const std::string& key, const ReadOptions& options,
    std::function<Task<T>(const Context&, const ReadOptions&)> read) {
  const LocalReads& reads = stores_.local_reads();
  const auto is_current = [&] {
    return reads.is_leased() && !may_change(stores_.replica().journal(), key);
  };
  if (stores_.has_primary() || !(is_current() || reads.is_recent())) co_return std::nullopt;
  const Member& store = stores_.local();
  const Position flushed = store.follower().last_flushed();
  const bool is_leased = is_current();
  const ReadOptions own = [&] {
    ReadOptions named = options;
    named.from = store.name();
    return named;
  }();
  Result<T> result =
      co_await promptly<T>(context, [&](const Context& brief) { return read(brief, own); });
  const bool is_final = result || result.error().code() == Code::not_found;
  // The start of another epoch applies entries that were never committed.
  if (!is_final || &stores_.local() != &store || store.follower().last_flushed() != flushed)
    co_return std::nullopt;
  context.world().mark(is_leased ? "a target reads under its lease"
                                 : "a target reads within max_staleness");
  if (result) result->version.region = stores_.peers().front()->options().replica.region;
  co_return result;
}

bool NodeGroup::prefers_own_store(const ReadOptions& options) const {
  const Member& own = stores_.local();
  return options.preference.value_or(own_.options().read_preference) != ReadPreference::primary &&
         !stores_.has_primary() && own.is_readable() && own.serves_reads() && !own.is_filling();
}

RemoteNode* NodeGroup::node_named_by(const ReadOptions& options) const {
  const auto node = std::ranges::find(stores_.others(), options.from, &RemoteNode::name);
  return node == stores_.others().end() ? nullptr : &*node;
}

Task<group::ReadResult> NodeGroup::get(const Context& context, const std::string& key,
                                       const ReadOptions& options) {
  if (RemoteNode* const node = node_named_by(options))
    co_return flatten(co_await node->get(context, {key, options}));
  if (!options.from.empty()) co_return co_await own_.get(context, key, options);
  if (may_be_local(key, options)) {
    const auto read = [&](auto& brief, auto& own) { return own_.get(brief, key, own); };
    if (auto local = co_await read_locally<group::ReadResult>(context, key, options, read))
      co_return *std::move(local);
  }
  ReadCall call{key, options};
  if (prefers_own_store(options)) {
    GODWIT_CO_TRY(const Head latest, co_await head(context, key, options));
    call.options.from = stores_.local().name();
    Result<group::ReadResult> own = co_await promptly<group::ReadResult>(
        context, [&](const Context& brief) { return own_.get(brief, key, call.options); });
    if (own && own->version.time == latest.version.time &&
        own->object.info.etag == latest.info.etag) {
      own->version = latest.version;
      own->object.info = latest.info;
      co_return own;
    }
    call.options.from.clear();
  }
  call.options.preference = ReadPreference::primary;
  co_return co_await route<group::ReadResult>(
      context, [&] { return own_.get(context, key, options); },
      [&](RemoteNode& primary) { return primary.get(context, call); });
}

Task<Head> NodeGroup::head(const Context& context, const std::string& key,
                           const ReadOptions& options) {
  const auto there = [&](RemoteNode& node) {
    return node.query<Head>(context, "head", ReadCall{key, options});
  };
  if (RemoteNode* const node = node_named_by(options)) co_return flatten(co_await there(*node));
  if (!options.from.empty()) co_return co_await own_.head(context, key, options);
  if (may_be_local(key, options)) {
    const auto read = [&](auto& brief, auto& own) { return own_.head(brief, key, own); };
    if (auto local = co_await read_locally<Head>(context, key, options, read))
      co_return *std::move(local);
  }
  co_return co_await route<Head>(context, [&] { return own_.head(context, key, options); }, there);
}

class NodeGroup::Pages final : public Listing {
 public:
  Pages(NodeGroup& group, ListCall rest, bool may_be_local)
      : group_(group), rest_(std::move(rest)), may_be_local_(may_be_local) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_TRY(ListPage page, co_await read_page(context));
    if (!page.entries.empty()) rest_.start_after = page.entries.back().key;
    co_return std::move(page.entries);
  }

 private:
  Task<ListPage> read_page(const Context& context) {
    if (may_be_local_ && group_.has_local_store(group::RequestKind::read)) {
      const Follower& follower = group_.stores_.local().follower();
      const Position flushed = follower.last_flushed();
      Result<ListPage> page = co_await group_.list_here(context, rest_, Freshness::applied);
      if (page && follower.last_flushed() == flushed) co_return page;
    }
    co_return co_await group_.route<ListPage>(
        context, [&] { return group_.list_here(context, rest_); },
        [&](RemoteNode& node) { return node.query<ListPage>(context, "list", rest_); });
  }

  NodeGroup& group_;
  ListCall rest_;
  const bool may_be_local_;
};

std::unique_ptr<Listing> NodeGroup::list(const ListOptions& range, const ReadOptions& options) {
  if (!options.from.empty()) return own_.list(range, options);
  return std::make_unique<Pages>(*this,
                                 ListCall{range.prefix, range.start_after, range.end_before,
                                          range.depth == Depth::level, range.page_size},
                                 may_be_local(range.prefix, options));
}

Task<ListPage> NodeGroup::list_here(const Context& context, const ListCall& call,
                                    Freshness freshness) {
  const ListOptions range{call.prefix, call.start_after, call.end_before,
                          call.is_level ? Depth::level : Depth::all, call.page_size};
  const std::unique_ptr<Listing> listing = list_rows(stores_, range, freshness);
  GODWIT_CO_TRY(std::vector<ListEntry> entries, co_await listing->next(context));
  co_return ListPage{std::move(entries)};
}

Task<group::RecordChanges> NodeGroup::record_changes(const Context& context,
                                                     const group::RecordQuery& query) {
  using Changes = group::RecordChanges;
  const auto there = [&](RemoteNode& primary) -> RemoteNode::Answer<Changes> {
    // The former primary may keep the query waiting.
    const CancelScope in_epoch(context, stores_.roles().until_move());
    co_return co_await primary.query<Changes>(in_epoch.context(), "records", query);
  };
  co_return co_await route<Changes>(
      context, [&] { return own_.record_changes(context, query); }, there);
}

bool NodeGroup::should_forward(group::RequestKind kind) const {
  const RemoteNode* const primary = stores_.lease().primary();
  return primary != nullptr && primary->is_responsive() && !primary->contact().heartbeat.unserved &&
         !(kind == group::RequestKind::download && prefers_own_store({}));
}

Task<void> NodeGroup::forward(const Context& context, const group::WholeRequest& request) {
  if (!should_forward(request.kind)) co_return fail(primary_has_moved());
  co_return co_await stores_.lease().primary()->forward(context, request);
}

}  // namespace godwit::log
