#include "log/nodes/node_group.h"

namespace godwit::log {
namespace {

template <class T>
Result<T> flatten(Result<Result<T>> answer) {
  return answer ? *std::move(answer) : fail(std::move(answer).error());
}

Result<WriteCall> call_for(const std::string& key, const replica::Operation& operation,
                           const WriteParams& options) {
  WriteCall call{key, options};
  const auto take = [&operation]<class T>(std::optional<T>& field) {
    if (const T* const own = std::get_if<T>(&operation)) field = *own;
    return field.has_value();
  };
  if (take(call.delete_version) || take(call.set_lock) || take(call.create_bucket) ||
      take(call.delete_bucket) || replica::is_any<replica::Put, replica::Delete>(operation))
    return call;
  return fail(Code::unsupported, "the log does not have this operation");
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
    Result<Result<T>> answer = primary != nullptr ? co_await there(*primary) : co_await here();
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
  bool is_consumed = false;
  Body* const stream = bytes != nullptr && !bytes->is_whole ? bytes->rest.body : nullptr;
  std::optional<ObservedBody> observed;
  if (stream != nullptr) bytes->rest.body = &observed.emplace(*stream, [&] { is_consumed = true; });
  const auto there = [&](RemoteNode& primary) -> RemoteNode::Answer<Receipt> {
    Result<WriteCall> call = call_for(key, operation, options);
    if (!call) co_return Result<Receipt>(fail(std::move(call).error()));
    co_return co_await primary.write(context, *std::move(call), bytes);
  };
  Result<Receipt> receipt = co_await route<Receipt>(
      context, [&] { return own_.apply(context, key, operation, options); }, there,
      [&](const Error& error) { return error.outcome() == Outcome::not_applied && !is_consumed; });
  if (stream != nullptr) bytes->rest.body = stream;
  co_return receipt;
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
  ReadCall call{key, options};
  if (prefers_own_store(options)) {
    GODWIT_CO_TRY(const Head latest, co_await head(context, key, options));
    call.options.from = stores_.local().name();
    Result<group::ReadResult> own = co_await own_.get(context, key, call.options);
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
  co_return co_await route<Head>(context, [&] { return own_.head(context, key, options); }, there);
}

class NodeGroup::Pages final : public Listing {
 public:
  Pages(NodeGroup& group, ListCall rest) : group_(group), rest_(std::move(rest)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_TRY(ListPage page, co_await group_.route<ListPage>(
                                     context, [&] { return group_.list_here(context, rest_); },
                                     [&](RemoteNode& node) {
                                       return node.query<ListPage>(context, "list", rest_);
                                     }));
    if (!page.entries.empty()) rest_.start_after = page.entries.back().key;
    co_return std::move(page.entries);
  }

 private:
  NodeGroup& group_;
  ListCall rest_;
};

std::unique_ptr<Listing> NodeGroup::list(const ListOptions& range, const ReadOptions& /*options*/) {
  // No folder is a part of the log, and no key sorts before itself.
  const bool is_empty = range.depth == Depth::directories;
  return std::make_unique<Pages>(
      *this,
      ListCall{is_empty ? std::string(catalog::kInternalKeys) : range.prefix, range.start_after,
               range.end_before, range.depth == Depth::level, range.page_size});
}

Task<ListPage> NodeGroup::list_here(const Context& context, const ListCall& call) {
  const ListOptions range{call.prefix, call.start_after, call.end_before,
                          call.is_level ? Depth::level : Depth::all, call.page_size};
  const std::unique_ptr<Listing> listing = own_.list(range, {});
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
