#include "godwit/replicated_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "godwit/replication_manager.h"
#include "http/calls.h"
#include "library/object_calls.h"
#include "library/store_impl.h"
#include "node/session/objects.h"

namespace godwit {
namespace {

/// Makes the paths of `config` absolute, because a takeover can follow a change of the working
/// directory. Errors: those of `validate`.
Result<GroupConfig> with_absolute_paths(GroupConfig config) {
  GODWIT_CHECK(config.validate());
  GODWIT_TRY(const node::Plan plan, node::make_plan(config));
  config.data_dir = plan.data_dir;
  for (StoreConfig& store : config.stores) {
    if (store.url.empty() || store.url.starts_with('/') || is_store_url(store.url)) continue;
    GODWIT_TRY(const StoreSpec spec, node::parse_url(store.url));
    store.url = spec.to_url();
  }
  return config;
}

/// Adapts a function of a session for `Impl::run`. REQUIRES: this process is the owner.
template <class Work>
auto at_session(Work work) {
  return [work](library::Attachment& group, auto&... args) {
    return work(group.owner().session(), args...);
  };
}

Result<void> check_owner(const library::Attachment& group, std::string_view operation) {
  if (group.is_owner()) return {};
  if (group.config().read_only) return library::store_is_read_only();
  return fail(Error(Code::unsupported,
                    fmt::format("cannot {}, because another process serves the group", operation))
                  .with_hint("change the config of the daemons, or of all processes"));
}

}  // namespace

std::string to_string(const CloseReport& report) {
  if (report.drained) return "no copies are pending";
  std::string text = "closed before replication finished: ";
  for (const TargetBacklog& backlog : report.backlogs) {
    const std::uint64_t writes = std::max(backlog.tasks, backlog.dead_letters);
    text += writes == 0 ? fmt::format("'{}' may lack writes", backlog.target)
                        : fmt::format("'{}' lacks {} write{}", backlog.target, writes,
                                      writes == 1 ? "" : "s");
    text += backlog.cause.empty() ? "; " : fmt::format(" ({}); ", backlog.cause);
  }
  if (report.in_doubt > 0) text += fmt::format("writes in doubt: {}; ", report.in_doubt);
  return text + "open the same data_dir again to resume";
}

ReplicatedStore::ReplicatedStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Result<std::unique_ptr<ReplicatedStore>> ReplicatedStore::open(const ReplicationConfig& config) {
  GODWIT_TRY(GroupConfig group, to_group_config(config));
  GODWIT_TRY(group, with_absolute_paths(std::move(group)));
  return Impl::open({std::move(group)});
}

Result<std::unique_ptr<ReplicatedStore>> ReplicatedStore::connect(const ConnectConfig& config) {
  if (config.daemons.empty()) return node::invalid_setting("daemons", "is empty");
  GODWIT_CHECK(node::in_field("group", check_name("a group", config.group)));
  library::Destination where{.token = std::string(http::first_token(config.token))};
  for (const std::string& daemon : config.daemons) {
    GODWIT_TRY(const http::Url url, node::in_field("daemons", http::parse_url(daemon)));
    if (url.target != "/")
      return node::invalid_value("daemons", daemon + " has a path", "use https://HOST:PORT");
    where.daemons.push_back(url.endpoint);
  }
  where.config.name = config.group;
  where.config.region = config.region;
  where.config.ca_file = config.ca_file;
  where.config.call_timeout = config.call_timeout;
  where.config.log = config.log;
  where.config.slow_request = config.slow_request;
  where.config.observer = config.observer;
  return Impl::open(std::move(where));
}

ReplicatedStore::~ReplicatedStore() {
  Impl::leak_inherited(impl_);
  if (!impl_) return;
  GODWIT_ASSERT(!impl_->engine.is_current());
  const auto thrown = node::thrown_by([this] {
    if (impl_->is_closing) return;
    const auto left = impl_->close(std::nullopt, {});
    if (left && left->drained) return;
    const std::string problem =
        left ? to_string(*left) : "cannot close the store: " + left.error().to_string();
    LogSink& log = impl_->attachment.log();
    if (&log == &null_log()) fmt::print(stderr, "godwit: {}\n", problem);
    if (!left) log.write(LogLevel::error, problem, {});
  });
  if (thrown) std::fprintf(stderr, "godwit: cannot close the store: %s\n", thrown->c_str());
}

Result<CloseReport> ReplicatedStore::close(std::optional<Duration> limit,
                                           const std::stop_token& stop) {
  return Impl::of(*this).close(limit, stop);
}

// Reads, writes and listings of objects.

Result<Receipt> ReplicatedStore::put(std::string_view key, std::string_view body,
                                     const WriteOptions& options) {
  return Impl::of(*this).run(library::put_object, std::string(key), body, options,
                             Cancellable::current());
}

Result<Receipt> ReplicatedStore::put(std::string_view key, const Source& source,
                                     std::optional<Bytes> size, const WriteOptions& options) {
  GODWIT_CHECK(Impl::of(*this).check_attached());
  GODWIT_CHECK(library::check_may_block(Impl::of(*this).engine));
  const library::Pipe pipe;
  Result<Receipt> receipt;
  auto done = [pipe, &receipt](Result<Receipt> result) {
    receipt = std::move(result);
    pipe.close();
  };
  auto put = library::put_from_pipe(Impl::of(*this).attachment, std::string(key), pipe, size,
                                    options, Cancellable::current());
  GODWIT_CHECK(library::start<Receipt>(Impl::of(*this).engine, std::move(put), std::move(done)));
  pipe.serve(source, Impl::of(*this).engine.world().executor());
  return receipt;
}

Result<Receipt> ReplicatedStore::remove(std::string_view key, const WriteOptions& options) {
  return Impl::of(*this).run(library::remove_object, std::string(key), options,
                             Cancellable::current());
}

Result<Object> ReplicatedStore::get(std::string_view key, const ReadOptions& options) {
  if (Impl::of(*this).reader)
    return library::run(
        Impl::of(*this).engine,
        Impl::of(*this).reader->get(std::string(key), options, Cancellable::current()));
  return Impl::of(*this).run(library::get_object, std::string(key), options,
                             Cancellable::current());
}

Result<Head> ReplicatedStore::get(std::string_view key, const Sink& sink,
                                  const ReadOptions& options) {
  if (Impl::of(*this).reader)
    return library::stream_object(*Impl::of(*this).reader, std::string(key), sink, options);
  if (!Impl::of(*this).attachment.is_owner()) {
    ReadOptions unlimited = options;
    unlimited.max_bytes = std::numeric_limits<Bytes>::max();
    if (options.region.empty()) unlimited.region = Impl::of(*this).destination.config.region;
    library::UpdateRelay relay([&sink](const auto& update) { return sink(as_bytes(update.data)); });
    return Impl::of(*this).call_with<node::calls::get>(relay, std::string(key), unlimited);
  }
  GODWIT_TRY(node::OpenObject object,
             Impl::of(*this).run(at_session(node::open_object), std::string(key), options,
                                 Cancellable::current()));
  std::vector<std::byte> chunk(node::kChunkSize);
  while (true) {
    GODWIT_TRY(const std::size_t size,
               Impl::of(*this).run(at_session(node::read_chunk), object, chunk));
    if (size > 0) GODWIT_CHECK(sink(std::span(chunk.data(), size)));
    if (size < chunk.size()) return std::move(object.head);
  }
}

Result<Head> ReplicatedStore::head(std::string_view key, const ReadOptions& options) {
  if (Impl::of(*this).reader)
    return library::run(
        Impl::of(*this).engine,
        Impl::of(*this).reader->head(std::string(key), options, Cancellable::current()));
  return Impl::of(*this).run(library::head_object, std::string(key), options,
                             Cancellable::current());
}

Result<bool> ReplicatedStore::exists(std::string_view key, const ReadOptions& options) {
  const auto head = this->head(key, options);
  if (head) return true;
  if (head.error().code() == Code::not_found) return false;
  return std::unexpected(head.error());
}

Result<void> ReplicatedStore::list(const ListRange& range, const ListSink& sink,
                                   const ReadOptions& options) {
  if (Impl::of(*this).reader)
    return library::list_objects(*Impl::of(*this).reader, range, sink, options);
  for (ListRange rest = range;;) {
    GODWIT_TRY(const auto page, Impl::of(*this).run_to_end(library::list_page, rest, options,
                                                           Cancellable::current()));
    if (!std::ranges::all_of(page, std::cref(sink)) || page.size() < node::kListPageSize) return {};
    rest.start_after = page.back().key;
  }
}

Result<void> ReplicatedStore::put_async(std::string key, std::string body, WriteOptions options,
                                        Callback<Receipt> callback) {
  return Impl::of(*this).start(std::move(callback), library::put_object, std::move(key),
                               std::move(body), std::move(options), std::stop_token());
}

Result<void> ReplicatedStore::put_async(std::string key, std::span<const std::byte> body,
                                        WriteOptions options, Callback<Receipt> callback) {
  const std::string_view bytes(reinterpret_cast<const char*>(body.data()), body.size());
  return Impl::of(*this).start(std::move(callback), library::put_object, std::move(key), bytes,
                               std::move(options), std::stop_token());
}

Result<void> ReplicatedStore::get_async(std::string key, ReadOptions options,
                                        Callback<Object> callback) {
  if (Impl::of(*this).reader)
    return Impl::of(*this).start_task(std::move(callback),
                                      Impl::of(*this).reader->get(key, options));
  return Impl::of(*this).start(std::move(callback), library::get_object, std::move(key),
                               std::move(options), std::stop_token());
}

Result<void> ReplicatedStore::head_async(std::string key, ReadOptions options,
                                         Callback<Head> callback) {
  if (Impl::of(*this).reader)
    return Impl::of(*this).start_task(std::move(callback),
                                      Impl::of(*this).reader->head(key, options));
  return Impl::of(*this).start(std::move(callback), library::head_object, std::move(key),
                               std::move(options), std::stop_token());
}

Result<void> ReplicatedStore::remove_async(std::string key, WriteOptions options,
                                           Callback<Receipt> callback) {
  return Impl::of(*this).start(std::move(callback), library::remove_object, std::move(key),
                               std::move(options), std::stop_token());
}

// Changes that other programs make directly in a store.

Result<ExternalChange> ReplicatedStore::import_change(std::string_view key,
                                                      const ChangeHint& hint) {
  return Impl::of(*this).call<node::import_change>(std::string(key), hint);
}

Result<void> ReplicatedStore::import_change_async(std::string key, const ChangeHint& hint,
                                                  Callback<ExternalChange> callback) {
  const auto run_import = [](library::Attachment& group, const auto&... args) {
    return group.call<node::import_change>({}, args...);
  };
  return Impl::of(*this).start(std::move(callback), run_import, std::move(key), hint);
}

Result<ScanReport> ReplicatedStore::scan(Duration timeout) {
  return Impl::of(*this).call<node::scan>(timeout);
}

// Management of replication targets.

Result<void> ReplicatedStore::add_target(const ReplicaTarget& target) {
  GODWIT_CHECK(check_owner(Impl::of(*this).attachment, "add a target"));
  return Impl::of(*this).run_to_end(
      [target](library::Attachment& group) { return group.owner().add_target(target); });
}

Result<void> ReplicatedStore::remove_target(std::string_view target) {
  GODWIT_CHECK(check_owner(Impl::of(*this).attachment, "remove a target"));
  const std::string name(target);
  return Impl::of(*this).run_to_end(
      [name](library::Attachment& group) { return group.owner().remove_target(name); });
}

Result<void> ReplicatedStore::pause(std::string_view target) {
  return Impl::of(*this).call<node::pause>(std::string(target));
}

Result<void> ReplicatedStore::resume(std::string_view target) {
  return Impl::of(*this).call<node::resume>(std::string(target));
}

Result<SyncReport> ReplicatedStore::full_sync(std::string_view target, Duration timeout,
                                              const std::stop_token& stop,
                                              const ProgressSink& progress) {
  if (target.empty()) return fail(Code::not_found, "a target name is required");
  GODWIT_TRY(const SyncAllReport report,
             ReplicationManager(*this).sync_all(timeout, stop, progress, target));
  const TargetSync& synced = report.targets.front();
  if (synced.error) return std::unexpected(*synced.error);
  return SyncReport{synced.replicated, synced.failed, synced.duration};
}

Result<void> ReplicatedStore::renew_nodes(const NodeLink& nodes) {
  GODWIT_CHECK(check_owner(Impl::of(*this).attachment, "renew the node credentials"));
  return Impl::of(*this).run_to_end(at_session(node::renew_nodes), nodes);
}

// Items that await an operator's decision, and old versions of objects.

Result<ReviewPage> ReplicatedStore::review(const ReviewQuery& query) {
  return Impl::of(*this).call<node::review>(query);
}

Result<void> ReplicatedStore::resolve(std::string_view id, ReviewAction action) {
  return Impl::of(*this).call<node::calls::resolve>(std::string(id), action);
}

Result<std::vector<ObjectVersion>> ReplicatedStore::versions(std::string_view key) {
  GODWIT_TRY(auto list, Impl::of(*this).call<node::calls::list_versions>(std::string(key)));
  return std::move(list.versions);
}

Result<RestoreReport> ReplicatedStore::restore(const RestoreOptions& options) {
  return Impl::of(*this).call<node::calls::restore>(options);
}

// Switchover and failover.

Result<MoveReport> ReplicatedStore::move_primary(const MoveOptions& options) {
  return Impl::of(*this).call<node::move_primary>(options);
}

Result<void> ReplicatedStore::pause_failover() {
  return Impl::of(*this).call<node::pause_failover>();
}

Result<void> ReplicatedStore::resume_failover() {
  return Impl::of(*this).call<node::resume_failover>();
}

// Monitoring.

Result<GroupStatus> ReplicatedStore::status() {
  GODWIT_TRY(GroupStatus status,
             Impl::of(*this).reader
                 ? library::run(Impl::of(*this).engine, Impl::of(*this).reader->status())
                 : Impl::of(*this).call<node::calls::status>());
  status.handler_errors =
      Impl::of(*this).callback_errors + Impl::of(*this).attachment.handlers().errors();
  status.events_dropped = Impl::of(*this).attachment.handlers().dropped();
  return status;
}

Result<std::vector<StoreProbe>> ReplicatedStore::probe() {
  return Impl::of(*this).call<node::probe>();
}

Result<ReplicationMetrics> ReplicatedStore::metrics() {
  if (Impl::of(*this).reader)
    return library::run(Impl::of(*this).engine, Impl::of(*this).reader->metrics());
  return Impl::of(*this).call<node::calls::metrics>();
}

Result<std::vector<Event>> ReplicatedStore::events() {
  if (Impl::of(*this).reader) return std::vector<Event>();
  GODWIT_TRY(const auto logs, Impl::of(*this).call<node::calls::events>(node::EventQuery()));
  std::vector<Event> all;
  for (auto& [store, event] : logs.timeline()) all.push_back(std::move(event));
  return all;
}

Result<std::uint64_t> ReplicatedStore::on_event(EventHandler handler) {
  if (!handler) return fail(Code::invalid_argument, "the event handler is empty");
  if (Impl::of(*this).reader) return library::store_is_read_only();
  return Impl::of(*this).attachment.handlers().add(std::move(handler));
}

void ReplicatedStore::remove_handler(std::uint64_t handler) {
  Impl::of(*this).attachment.handlers().remove(handler);
}

}  // namespace godwit
