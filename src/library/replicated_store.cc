#include "godwit/replicated_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <future>
#include <utility>

#include "godwit/replication_manager.h"
#include "library/pipe.h"
#include "library/store_impl.h"
#include "node/admin.h"
#include "node/drain.h"
#include "node/objects.h"
#include "store/objects.h"

namespace godwit {
namespace {

Task<Receipt> put_from_pipe(node::Session& session, std::string key, const library::Pipe& pipe,
                            std::optional<Bytes> size, const WriteOptions& options) {
  const Context context = session.streaming_context(options.timeout, options.request_id);
  const std::unique_ptr<Body> body = pipe.body(context);
  const transfer::Incoming incoming{.body = body.get(), .size = size};
  GODWIT_CO_CHECK(check_user_key(key));
  const WriteParams params = write_params(options);
  co_return co_await session.group().put(context, key, incoming, params);
}

}  // namespace

Result<CloseReport> ReplicatedStore::Impl::close(std::optional<Duration> limit,
                                                 const std::stop_token& stop) {
  auto left = library::run_unadmitted(
      engine, reader ? reader->close() : node::drain_and_close(engine, session, limit, stop));
  if (log) log->summarize_all();
  if (left && !left->drained && session.log().wants(LogLevel::warning)) {
    session.log().write(LogLevel::warning, to_string(*left), {});
  }
  return left;
}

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
  GODWIT_TRY(const GroupConfig group, to_group_config(config));
  GODWIT_CHECK(group.validate());
  auto impl = std::make_unique<Impl>(group);
  if (group.read_only) impl->reader.emplace(impl->engine, group, impl->session.log());
  GODWIT_CHECK(
      library::run(impl->engine, impl->reader ? impl->reader->open() : impl->session.open(group)));
  return std::unique_ptr<ReplicatedStore>(new ReplicatedStore(std::move(impl)));
}

ReplicatedStore::~ReplicatedStore() {
  GODWIT_ASSERT(!impl_->engine.is_current());
  const auto thrown = node::thrown_by([this] {
    if (!impl_->engine.refuse_calls()) return;
    const auto left = impl_->close(std::nullopt, {});
    if (left && left->drained) return;
    const std::string problem =
        left ? to_string(*left) : "cannot close the store: " + left.error().to_string();
    LogSink& log = impl_->session.log();
    if (&log == &null_log()) fmt::print(stderr, "godwit: {}\n", problem);
    if (!left) log.write(LogLevel::error, problem, {});
  });
  if (thrown) std::fprintf(stderr, "godwit: cannot close the store: %s\n", thrown->c_str());
}

Result<CloseReport> ReplicatedStore::close(std::optional<Duration> limit,
                                           const std::stop_token& stop) {
  if (impl_->engine.is_current()) {
    return fail(Code::precondition_failed, "a store cannot be closed from its own engine thread");
  }
  GODWIT_CHECK(impl_->engine.refuse_calls());
  return impl_->close(limit, stop);
}

// Reads, writes and listings of objects.

Result<Receipt> ReplicatedStore::put(std::string_view key, std::string_view body,
                                     const WriteOptions& options) {
  return impl_->call(node::put_object, std::string(key), body, options);
}

Result<Receipt> ReplicatedStore::put(std::string_view key, const Source& source,
                                     std::optional<Bytes> size, const WriteOptions& options) {
  if (impl_->reader) return library::store_is_read_only();
  GODWIT_CHECK(library::check_may_block(impl_->engine));
  const library::Pipe pipe;
  std::promise<Result<Receipt>> promise;
  std::future<Result<Receipt>> receipt = promise.get_future();
  auto done = [pipe, promise = std::move(promise)](Result<Receipt> result) mutable {
    promise.set_value(std::move(result));
    pipe.close();
  };
  auto put = put_from_pipe(impl_->session, std::string(key), pipe, size, options);
  GODWIT_CHECK(library::start<Receipt>(impl_->engine, std::move(put), std::move(done)));
  std::exception_ptr thrown;
  try {
    pipe.serve(source, impl_->engine.world().executor());
  } catch (...) {
    thrown = std::current_exception();
  }
  auto result = receipt.get();
  if (thrown) std::rethrow_exception(thrown);
  return result;
}

Result<Receipt> ReplicatedStore::remove(std::string_view key, const WriteOptions& options) {
  return impl_->call(node::remove_object, std::string(key), options);
}

Result<Object> ReplicatedStore::get(std::string_view key, const ReadOptions& options) {
  if (impl_->reader)
    return library::run(impl_->engine, impl_->reader->get(std::string(key), options));
  return impl_->call(node::get_object, std::string(key), options);
}

Result<Head> ReplicatedStore::get(std::string_view key, const Sink& sink,
                                  const ReadOptions& options) {
  if (impl_->reader) return library::stream_object(*impl_->reader, std::string(key), sink, options);
  GODWIT_TRY(node::OpenObject object,
             impl_->call(node::open_object, std::string(key), options, std::stop_token()));
  std::vector<std::byte> chunk(node::kChunkSize);
  while (true) {
    GODWIT_TRY(const std::size_t size, impl_->call(node::read_chunk, object, chunk));
    if (size > 0) GODWIT_CHECK(sink(std::span(chunk.data(), size)));
    if (size < chunk.size()) return std::move(object.head);
  }
}

Result<Head> ReplicatedStore::head(std::string_view key, const ReadOptions& options) {
  if (impl_->reader)
    return library::run(impl_->engine, impl_->reader->head(std::string(key), options));
  return impl_->call(node::head_object, std::string(key), options);
}

Result<bool> ReplicatedStore::exists(std::string_view key, const ReadOptions& options) {
  const auto head = this->head(key, options);
  if (head) return true;
  if (head.error().code() == Code::not_found) return false;
  return std::unexpected(head.error());
}

Result<void> ReplicatedStore::list(const ListRange& range, const ListSink& sink,
                                   const ReadOptions& options) {
  if (impl_->reader) return library::list_objects(*impl_->reader, range, sink, options);
  GODWIT_TRY(const auto listing, impl_->call(node::open_listing, range, options));
  while (true) {
    GODWIT_TRY(const auto page, impl_->call(node::next_page, listing, options));
    if (page.empty()) return {};
    for (const ListEntry& entry : page) {
      if (!sink(entry)) return {};
    }
  }
}

Result<void> ReplicatedStore::put_async(std::string key, std::string body, WriteOptions options,
                                        Callback<Receipt> callback) {
  return impl_->start(std::move(callback), node::put_object, std::move(key), std::move(body),
                      std::move(options));
}

Result<void> ReplicatedStore::put_async(std::string key, std::span<const std::byte> body,
                                        WriteOptions options, Callback<Receipt> callback) {
  const std::string_view bytes(reinterpret_cast<const char*>(body.data()), body.size());
  return impl_->start(std::move(callback), node::put_object, std::move(key), bytes,
                      std::move(options));
}

Result<void> ReplicatedStore::get_async(std::string key, ReadOptions options,
                                        Callback<Object> callback) {
  if (impl_->reader)
    return impl_->start_task(std::move(callback), impl_->reader->get(key, options));
  return impl_->start(std::move(callback), node::get_object, std::move(key), std::move(options));
}

Result<void> ReplicatedStore::head_async(std::string key, ReadOptions options,
                                         Callback<Head> callback) {
  if (impl_->reader)
    return impl_->start_task(std::move(callback), impl_->reader->head(key, options));
  return impl_->start(std::move(callback), node::head_object, std::move(key), std::move(options));
}

Result<void> ReplicatedStore::remove_async(std::string key, WriteOptions options,
                                           Callback<Receipt> callback) {
  return impl_->start(std::move(callback), node::remove_object, std::move(key), std::move(options));
}

// Changes that other programs make directly in a store.

Result<ExternalChange> ReplicatedStore::import_change(std::string_view key,
                                                      const ChangeHint& hint) {
  return impl_->call(node::import_change, std::string(key), hint);
}

Result<void> ReplicatedStore::import_change_async(std::string key, const ChangeHint& hint,
                                                  Callback<ExternalChange> callback) {
  return impl_->start(std::move(callback), node::import_change, std::move(key), hint);
}

Result<ScanReport> ReplicatedStore::scan(Duration timeout) {
  return impl_->call(node::scan, timeout);
}

// Management of replication targets.

Result<void> ReplicatedStore::add_target(const ReplicaTarget& target) {
  return impl_->call(node::add_target, target);
}

Result<void> ReplicatedStore::remove_target(std::string_view target) {
  return impl_->call(node::remove_target, std::string(target));
}

Result<void> ReplicatedStore::pause(std::string_view target) {
  return impl_->call(node::pause, std::string(target));
}

Result<void> ReplicatedStore::resume(std::string_view target) {
  return impl_->call(node::resume, std::string(target));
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
  return impl_->call(node::renew_nodes, nodes);
}

// Items that await an operator's decision, and old versions of objects.

Result<ReviewPage> ReplicatedStore::review(const ReviewQuery& query) {
  return impl_->call(node::review, query);
}

Result<void> ReplicatedStore::resolve(std::string_view id, ReviewAction action) {
  return impl_->call(node::resolve, std::string(id), action);
}

Result<std::vector<ObjectVersion>> ReplicatedStore::versions(std::string_view key) {
  return impl_->call(node::versions, std::string(key));
}

Result<RestoreReport> ReplicatedStore::restore(const RestoreOptions& options) {
  return impl_->call(node::restore, options);
}

// Switchover and failover.

Result<MoveReport> ReplicatedStore::move_primary(const MoveOptions& options) {
  return impl_->call(node::move_primary, options);
}

Result<void> ReplicatedStore::pause_failover() { return impl_->call(node::pause_failover); }

Result<void> ReplicatedStore::resume_failover() { return impl_->call(node::resume_failover); }

// Monitoring.

Result<GroupStatus> ReplicatedStore::status() {
  GODWIT_TRY(GroupStatus status, impl_->reader
                                     ? library::run(impl_->engine, impl_->reader->status())
                                     : impl_->call(std::mem_fn(&node::Session::status)));
  status.handler_errors += impl_->callback_errors;
  return status;
}

Result<std::vector<StoreProbe>> ReplicatedStore::probe() { return impl_->call(node::probe); }

Result<ReplicationMetrics> ReplicatedStore::metrics() {
  if (impl_->reader) return library::run(impl_->engine, impl_->reader->metrics());
  return impl_->call([](node::Session& session) { return session.group().metrics(); });
}

Result<std::vector<Event>> ReplicatedStore::events() {
  if (impl_->reader) return std::vector<Event>();
  return impl_->call([](node::Session& session) { return session.group().events().recent(); });
}

Result<std::uint64_t> ReplicatedStore::on_event(EventHandler handler) {
  if (!handler) return fail(Code::invalid_argument, "the event handler is empty");
  if (impl_->reader) return library::store_is_read_only();
  return impl_->session.handlers().add(std::move(handler));
}

void ReplicatedStore::remove_handler(std::uint64_t handler) {
  impl_->session.handlers().remove(handler);
}

}  // namespace godwit
