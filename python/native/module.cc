// godwit._native: Python bindings of the C++ engine. The interface is documented in
// python/godwit/_native.pyi.
#include <pybind11/stl.h>

#include <future>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <stop_token>
#include <thread>
#include <utility>

#include "answers.h"
#include "calls.h"
#include "convert.h"
#include "databases.h"
#include "files.h"
#include "godwit/replication_manager.h"
#include "own_log.h"
#include "sigterm.h"
#include "single_store.h"
#include "tracing.h"

namespace godwit::python {
namespace {

/// Interval at which a blocked call checks for a Ctrl-C that was delivered to another thread.
constexpr PY_TIMEOUT_T kSignalPollInterval = 50'000;  // microseconds

class NativeJob {
 public:
  explicit NativeJob(ReplicationJob job) : job_(std::move(job)) {}
  std::string status() {
    return to_json(without_gil([&] { return job_.status(); }));
  }
  std::string wait(double timeout) {
    const Duration patience = to_duration(timeout);
    return to_json(without_gil([&] { return job_.wait(patience); }));
  }

 private:
  ReplicationJob job_;
};

class NativeReplicatedStore {
 public:
  explicit NativeReplicatedStore(const py::dict& spec)
      : NativeReplicatedStore(config_of(spec), ReplicatedStore::open) {}
  static auto connect(const std::vector<std::string>& daemons, const std::string& group,
                      const std::string& token, const std::string& ca_file,
                      const std::string& region, double call_timeout) {
    const ConnectConfig config{daemons, group, token, ca_file, region, to_duration(call_timeout)};
    return std::make_unique<NativeReplicatedStore>(config, ReplicatedStore::connect);
  }
  template <class Config, class Open>
  NativeReplicatedStore(Config config, Open open) {
    config.log = make_own_log(*answers_);
    config.observer = make_observer(*answers_);
    store_ = at_length([&] {
      // The config's log refers to `answers_`, so the config must be destroyed first.
      auto opened = open(std::exchange(config, {}));
      if (!opened) answers_.reset();  // flushes pending log messages to Python
      return opened;
    });
    open_stores().insert(this);
  }
  NativeReplicatedStore(NativeReplicatedStore&&) = delete;
  ~NativeReplicatedStore() {
    quietly([this] {
      open_stores().erase(this);
      // The store is leaked in a forked child, where its threads are gone, and after `close_all`,
      // when this thread might not get the GIL back.
      if (!process_.is_here() || InFlightCall::refused()) {
        (void)store_.release();
        (void)answers_.release();
        return;
      }
      if (CallsPython::is_here()) return leave_to_another_thread();
      const InFlightCall call;
      const py::gil_scoped_release released;
      store_.reset();
      answers_.reset();
    });
  }

  /// Closes all stores at exit and waits for their callbacks, because their threads must not call
  /// Python after shutdown.
  static void close_all() {
    for (NativeReplicatedStore* store : std::set(open_stores())) {
      if (!open_stores().contains(store) || !store->process_.is_here()) continue;
      // Another thread may drop the last reference during the close.
      const py::object held = py::cast(store, py::return_value_policy::reference);
      try {
        store->close(std::nullopt);
      } catch (py::error_already_set& thrown) {
        thrown.discard_as_unraisable("closing a godwit store at exit");
      }
    }
    InFlightCall::refuse();
    // Long calls are still running on other threads, so static destructors must not run.
    if (long_calls > 0) OneProcess::leave_out_end();
    constexpr auto kLook = std::chrono::milliseconds(10);
    constexpr int kMaxPolls = 1000;
    const py::gil_scoped_release released;
    const auto is_busy = [] {
      return InFlightCall::count() > 0 || CallbackQueue::has_unfinished();
    };
    for (int i = 0; i < kMaxPolls && is_busy(); ++i) std::this_thread::sleep_for(kLook);
  }

  // Objects.

  py::dict put(const std::string& key, const py::bytes& body, const UserMetadata& metadata,
               const std::string& mode, double timeout, const std::string& region,
               std::optional<double> time, bool merge, const std::optional<std::string>& expected) {
    WriteOptions options = write_options(mode, timeout);
    options.metadata.user = metadata;
    options.region = region;
    options.merge = merge;
    if (expected) options.expected.emplace();
    if (expected && !expected->empty())
      options.expected->version = value_of(Version::parse(*expected));
    if (time) options.time = to_wall_time(*time);
    return to_dict(wait_for<Receipt>([&](auto answer) {
      return store().put_async(key, copy_of(body), std::move(options), std::move(answer));
    }));
  }
  void put_from(const std::string& key, const py::object& read, const UserMetadata& metadata) {
    ReplicatedStore& store = this->store();
    const ReplicatedStore::Source source = source_of(read);
    const WriteOptions options{.metadata = {.user = metadata},
                               .traceparent = current_traceparent()};
    without_gil([&] { return store.put(key, source, std::nullopt, options); });
  }
  py::tuple get(const std::string& key, const std::string& preference, double timeout,
                const std::string& from, const Span& span) {
    ReadOptions options = read_options(preference, timeout);
    options.from = from;
    options.range = range_of(span);
    return to_python(wait_for<Object>([&](auto answer) {
      return store().get_async(key, std::move(options), std::move(answer));
    }));
  }
  py::dict remove(const std::string& key, const std::string& mode, double timeout,
                  const std::string& region) {
    WriteOptions options = write_options(mode, timeout);
    options.region = region;
    return to_dict(wait_for<Receipt>([&](auto answer) {
      return store().remove_async(key, std::move(options), std::move(answer));
    }));
  }
  py::dict head(const std::string& key, const std::string& preference, double timeout) {
    ReadOptions options = read_options(preference, timeout);
    const Head head = wait_for<Head>([&](auto answer) {
      return store().head_async(key, std::move(options), std::move(answer));
    });
    return to_dict(head);
  }
  py::list list(const std::string& prefix, const std::string& start_after, std::size_t most,
                double timeout, const std::string& from) {
    ReplicatedStore& store = this->store();
    const ReadOptions options{
        .from = from, .timeout = to_duration(timeout), .traceparent = current_traceparent()};
    std::vector<ListEntry> found;
    ProgressReporter reporter(py::none{});
    const auto take = [&](const ListEntry& entry) {
      reporter.note(0);  // checks for Ctrl-C
      if (found.size() < most) found.push_back(entry);
      return found.size() < most;
    };
    const ListRange range{.prefix = prefix, .start_after = start_after};
    without_gil([&] { return store.list(range, take, options); });
    py::list entries;
    for (const ListEntry& entry : found) entries.append(to_dict(entry));
    return entries;
  }

  py::dict upload(const std::string& path, const std::string& key, const UserMetadata& metadata,
                  const py::object& progress) {
    ReplicatedStore& store = this->store();
    ProgressReporter reporter(progress);
    const WriteOptions options{.metadata = {.user = metadata},
                               .traceparent = current_traceparent()};
    return to_dict(without_gil([&] { return put_file(store, path, key, options, reporter); }));
  }
  void download(const std::string& key, const std::string& path, const py::object& progress) {
    ReplicatedStore& store = this->store();
    ProgressReporter reporter(progress);
    const ReadOptions options{.traceparent = current_traceparent()};
    without_gil([&] { return get_file(store, key, path, options, reporter); });
  }

  void put_async(const std::string& key, const py::bytes& body, const py::object& done,
                 const UserMetadata& metadata, const std::string& mode, double timeout) {
    WriteOptions options = write_options(mode, timeout);
    options.metadata.user = metadata;
    const std::string_view bytes(body);
    value_of(store().put_async(key, std::as_bytes(std::span(bytes)), std::move(options),
                               callback_of<Receipt>(done, hold(body))));
  }
  void get_async(const std::string& key, const py::object& done, const std::string& preference,
                 double timeout) {
    value_of(store().get_async(key, read_options(preference, timeout), callback_of<Object>(done)));
  }
  void remove_async(const std::string& key, const py::object& done, const std::string& mode,
                    double timeout) {
    value_of(store().remove_async(key, write_options(mode, timeout), callback_of<Receipt>(done)));
  }

  // Targets and the primary.

  void pause(const std::string& target) {
    ReplicatedStore& store = this->store();
    without_gil([&] { return store.pause(target); });
  }
  void resume(const std::string& target) {
    ReplicatedStore& store = this->store();
    without_gil([&] { return store.resume(target); });
  }
  void add_target(const py::dict& spec) {
    ReplicatedStore& store = this->store();
    const ReplicaTarget target = target_of(spec);
    without_gil([&] { return store.add_target(target); });
  }
  void remove_target(const std::string& target) {
    ReplicatedStore& store = this->store();
    without_gil([&] { return store.remove_target(target); });
  }
  py::dict full_sync(const std::string& target, double timeout) {
    ReplicatedStore& store = this->store();
    const Duration patience = to_duration(timeout);
    return to_dict(without_gil([&] { return store.full_sync(target, patience); }));
  }
  py::dict move_primary(const std::string& kind, const std::string& to, bool dry_run) {
    if (kind != "switchover" && kind != "failover") {
      raise(Error(Code::invalid_argument, "'" + kind + "' is neither switchover nor failover"));
    }
    ReplicatedStore& store = this->store();
    const MoveOptions options{
        .kind = kind == "failover" ? MoveKind::failover : MoveKind::switchover,
        .to = to,
        .dry_run = dry_run};
    return to_dict(without_gil([&] { return store.move_primary(options); }));
  }

  // Conflicts and failed copies that await an operator, and retained older object versions.

  py::dict review(const std::string& kind, const std::string& at_store,
                  const std::string& start_after, std::size_t most) {
    ReplicatedStore& store = this->store();
    ReviewQuery query{.store = at_store, .start_after = start_after, .most = most};
    if (!kind.empty()) query.kind = value_of(parse_review_kind(kind));
    return to_dict(without_gil([&] { return store.review(query); }));
  }
  void resolve(const std::string& id, const std::string& action) {
    ReplicatedStore& store = this->store();
    const ReviewAction parsed = value_of(parse_review_action(action));
    without_gil([&] { return store.resolve(id, parsed); });
  }
  py::list versions(const std::string& key) {
    ReplicatedStore& store = this->store();
    py::list found;
    for (const ObjectVersion& version : without_gil([&] { return store.versions(key); })) {
      found.append(to_dict(version));
    }
    return found;
  }
  py::dict restore(const py::dict& spec) {
    ReplicatedStore& store = this->store();
    const RestoreOptions options = restore_options_of(spec);
    return to_dict(without_gil([&] { return store.restore(options); }));
  }

  // ReplicationManager operations.

  void set_workers(const std::string& target, std::size_t workers) {
    ReplicationManager manager(store());
    without_gil([&] { return manager.set_workers(target, workers); });
  }
  void suspend_reads(const std::string& target) {
    ReplicationManager manager(store());
    without_gil([&] { return manager.suspend_reads(target); });
  }
  void resume_reads(const std::string& target) {
    ReplicationManager manager(store());
    without_gil([&] { return manager.resume_reads(target); });
  }
  py::list list_backups(const py::dict& spec) {
    ReplicationManager manager(store());
    const BackupQuery query = backup_query_of(spec);
    py::list found;
    for (const Backup& backup : without_gil([&] { return manager.list_backups(query); }))
      found.append(to_dict(backup));
    return found;
  }
  void delete_backup(const std::string& key) {
    ReplicationManager manager(store());
    without_gil([&] { return manager.delete_backup(key); });
  }
  py::list apply_retention(const py::dict& spec) {
    ReplicationManager manager(store());
    const auto [policy, options] = retention_of(spec);
    const auto apply = [&] { return manager.apply_retention(policy, options); };
    py::list decisions;
    for (const auto& [backup, reasons] : without_gil(apply))
      decisions.append(py::make_tuple(to_dict(backup), reasons));
    return decisions;
  }
  NativeJob replicate(const std::string& key, bool urgent) {
    ReplicationManager manager(store());
    const Priority priority = urgent ? Priority::urgent : Priority::normal;
    return NativeJob(without_gil([&] { return manager.replicate(key, priority); }));
  }
  std::string sync_all(double timeout) {
    ReplicationManager manager(store());
    const Duration patience = to_duration(timeout);
    return to_json(without_gil([&] { return manager.sync_all(patience); }));
  }
  std::uint64_t copy_back(const std::string& target) {
    ReplicationManager manager(store());
    const auto report = without_gil([&] { return manager.repair(target, {.copy_back = true}); });
    if (const auto error = report.error ? report.error : report.found.error) raise(*error);
    return report.repaired;
  }
  py::tuple verify(const std::string& target, const std::string& level, double timeout) {
    ReplicationManager manager(store());
    const VerifyOptions options{.level = level_of(level), .timeout = to_duration(timeout)};
    std::vector<std::pair<std::string, std::string>> findings;
    const auto take = [&](const Finding& finding) -> Result<void> {
      findings.emplace_back(to_string(finding.kind), finding.key);
      return {};
    };
    const VerifyReport report = without_gil([&] { return manager.verify(target, options, take); });
    return py::make_tuple(to_json(report), findings);
  }

  py::object multi_master() {
    return attach_multi_master(store(), [this](const std::function<void()>& work) {
      process_.check();
      without_gil([&] {
        work();
        return Result<void>();
      });
    });
  }

  // Status and monitoring.

  std::string status() {
    ReplicatedStore& store = this->store();
    return to_json(without_gil([&] { return store.status(); }));
  }
  py::dict probe() {
    ReplicatedStore& store = this->store();
    py::dict errors;
    for (const StoreProbe& probe : without_gil([&] { return store.probe(); })) {
      errors[py::str(probe.store)] = probe.error ? exception_of(*probe.error) : py::none();
    }
    return errors;
  }
  std::string metrics() {
    ReplicatedStore& store = this->store();
    return to_json(without_gil([&] { return store.metrics(); }));
  }
  std::string prometheus(const std::string& alias) {
    ReplicatedStore& store = this->store();
    const GroupStatus group = without_gil([&] { return store.status(); });
    return to_prometheus(group, without_gil([&] { return store.metrics(); }), alias);
  }
  std::string kpis(double lag, double success_rate, std::uint64_t queue, double bytes_per_second) {
    ReplicationManager manager(store());
    const KpiLimits limits{to_duration(lag), success_rate, queue, bytes_per_second};
    return to_json(without_gil([&] { return manager.kpis(limits); }));
  }
  std::string replication_status() {
    process_.check();
    ReplicationManager manager(*store_);
    return to_json(without_gil([&] { return manager.status(); }));
  }
  std::vector<std::string> events() {
    ReplicatedStore& store = this->store();
    std::vector<std::string> lines;
    for (const Event& event : without_gil([&] { return store.events(); })) {
      lines.push_back(to_json(event));
    }
    return lines;
  }
  std::uint64_t on_event(const py::object& handler) {
    ReplicatedStore& store = this->store();
    auto handle = [held = hold(handler)](const Event& event) {
      const CallsPython calls;
      const py::gil_scoped_acquire gil;
      call(*held, py::str(to_json(event)));
    };
    return without_gil([&] { return store.on_event(std::move(handle)); });
  }
  void remove_handler(std::uint64_t handler) {
    ReplicatedStore& store = this->store();
    const py::gil_scoped_release released;
    store.remove_handler(handler);
  }
  py::dict close(std::optional<double> drain_for) {
    process_.check();
    const std::optional<Duration> limit = drain_for.transform(to_duration);
    const bool is_first = !closing_.valid();
    if (is_first) {
      // Another thread closes the store, so that this thread can see Ctrl-C. The store's own
      // threads close it directly, because the store must recognise them to avoid a deadlock.
      const auto launch = CallsPython::is_here() ? std::launch::deferred : std::launch::async;
      closing_ =
          std::async(launch, [this, limit] { return store_->close(limit, stop_.get_token()); });
    } else if (CallsPython::is_here()) {
      return {};  // the running close may be waiting for this thread
    }
    Result<CloseReport> left = wait_until_closed(limit);
    // Any of the closing threads may end the process. `close_all` flushes before it refuses calls.
    if (!CallsPython::is_here() && !InFlightCall::refused()) {
      const InFlightCall call;
      const py::gil_scoped_release released;
      answers_->flush();  // The warning about a backlog must precede an `os._exit`.
    }
    return is_first || left ? to_dict(value_of(std::move(left))) : py::dict();
  }
  void stop_waiting() {
    if (process_.is_here()) stop_.request_stop();
  }

 private:
  /// Waits for `closing_`. Ctrl-C ends the wait for copies, and is raised once the store is closed.
  /// `limit` ends that wait too, even if another thread has begun the close with a longer limit.
  Result<CloseReport> wait_until_closed(std::optional<Duration> limit) {
    const auto start = std::chrono::steady_clock::now();
    const auto closing = closing_;
    if (closing.wait_for(Duration::zero()) == std::future_status::ready) return closing.get();
    const InFlightCall call;
    const auto has_ended = [&closing] {
      const py::gil_scoped_release released;
      const std::chrono::microseconds interval(kSignalPollInterval);
      if (closing.wait_for(interval) == std::future_status::timeout) return false;
      closing.wait();  // runs a deferred close
      return true;
    };
    std::optional<py::error_already_set> interrupt;
    while (!has_ended()) {
      if (limit && std::chrono::steady_clock::now() - start >= *limit) stop_waiting();
      if (interrupt || PyErr_CheckSignals() == 0) continue;
      interrupt.emplace();
      stop_waiting();
    }
    if (interrupt) throw py::error_already_set(*interrupt);
    return closing.get();
  }
  void leave_to_another_thread() {
    auto call = std::make_shared<InFlightCall>();
    std::thread([call, answers = std::move(answers_), store = std::move(store_)]() mutable {
      store.reset();
      answers.reset();
    }).detach();
  }
  static std::set<NativeReplicatedStore*>& open_stores() {
    static std::set<NativeReplicatedStore*> stores;
    return stores;
  }
  ReplicatedStore& store() {
    process_.check();
    return *store_;
  }
  static WriteOptions write_options(const std::string& mode, double timeout) {
    WriteOptions options{.timeout = to_duration(timeout), .traceparent = current_traceparent()};
    if (!mode.empty()) options.mode = value_of(parse_mode(mode));
    return options;
  }
  static ReadOptions read_options(const std::string& preference, double timeout) {
    ReadOptions options{.max_bytes = std::numeric_limits<Bytes>::max(),
                        .timeout = to_duration(timeout),
                        .traceparent = current_traceparent()};
    if (!preference.empty()) options.preference = value_of(parse_read_preference(preference));
    return options;
  }
  static VerifyLevel level_of(const std::string& word) {
    if (word == "listing") return VerifyLevel::listing;
    if (word == "checksum") return VerifyLevel::checksum;
    if (word == "content") return VerifyLevel::content;
    raise(Error(Code::invalid_argument, "'" + word + "' is not a verification level")
              .with_hint("use listing, checksum or content"));
  }

  /// Waits for the operation that `start` begins. Ctrl-C and cancellation end only the wait.
  template <class T, class F>
  static T wait_for(F start) {
    struct Answer {
      /// Locked until `result` is set. A Python lock is used because Ctrl-C interrupts its wait.
      std::unique_ptr<void, void (*)(void*)> lock{PyThread_allocate_lock(), PyThread_free_lock};
      std::optional<Result<T>> result;
    };
    Cancellation::check();
    const auto answer = std::make_shared<Answer>();
    PyThread_acquire_lock(answer->lock.get(), NOWAIT_LOCK);
    value_of(start([answer](Result<T> result) {
      answer->result = std::move(result);
      PyThread_release_lock(answer->lock.get());
    }));
    const auto is_there = [&answer] {
      const py::gil_scoped_release released;
      return PyThread_acquire_lock_timed(answer->lock.get(), kSignalPollInterval, 1) ==
             PY_LOCK_ACQUIRED;
    };
    while (!is_there()) {
      if (PyErr_CheckSignals() != 0) throw py::error_already_set();
      Cancellation::check();
    }
    return value_of(*std::move(answer->result));
  }

  /// Wraps `object` so that any thread can release it. The deleter acquires the GIL.
  static std::shared_ptr<py::object> hold(const py::object& object) {
    return {new py::object(object), [](py::object* held) {
              const py::gil_scoped_acquire gil;
              delete held;
            }};
  }
  /// Calls `callable`. Exceptions have no caller to reach, so they go to sys.unraisablehook.
  template <class... Args>
  static void call(const py::object& callable, Args&&... args) {
    try {
      callable(std::forward<Args>(args)...);
    } catch (py::error_already_set& thrown) {
      thrown.discard_as_unraisable(callable);
    }
  }
  static py::dict to_python(const Receipt& receipt) { return to_dict(receipt); }
  static py::tuple to_python(Object object) {
    return py::make_tuple(to_bytes(std::move(object.body)), to_dict(object.head));
  }
  /// Adapts `done` to an engine callback. `used` is kept alive until the operation completes.
  template <class T>
  ReplicatedStore::Callback<T> callback_of(const py::object& done,
                                           std::shared_ptr<py::object> used = nullptr) {
    return [this, held = hold(done), used = std::move(used)](Result<T> result) mutable {
      answers_->add(
          [held = std::move(held), used = std::move(used), result = std::move(result)]() mutable {
            if (result) {
              call(*held, to_python(*std::move(result)), py::none());
            } else {
              call(*held, py::none(), exception_of(result.error()));
            }
          });
    };
  }

  OneProcess process_;
  std::stop_source stop_;                            ///< ends the wait of `closing_`
  std::shared_future<Result<CloseReport>> closing_;  ///< guarded by the GIL
  std::unique_ptr<CallbackQueue> answers_ =
      std::make_unique<CallbackQueue>();  ///< outlives the store
  std::unique_ptr<ReplicatedStore> store_;
};

void bind_group(py::module_& module) {
  using namespace py::literals;  // NOLINT(google-build-using-namespace): "name"_a
  const UserMetadata none;
  using Group = NativeReplicatedStore;
  constexpr double kHour = 3600;
  py::class_<Group>(module, "ReplicatedStore")
      .def(py::init<const py::dict&>(), "config"_a)
      .def_static("connect", &Group::connect, "daemons"_a, "group"_a, "token"_a, "ca_file"_a,
                  "region"_a, "call_timeout"_a)
      .def("put", &Group::put, "key"_a, "body"_a, "metadata"_a = none, "mode"_a = "",
           "timeout"_a = 0.0, "region"_a = "", "time"_a = py::none(), "merge"_a = false,
           py::kw_only(), "expected"_a = py::none())
      .def("put_from", &Group::put_from, "key"_a, "read"_a, "metadata"_a)
      .def("get", &Group::get, "key"_a, "preference"_a = "", "timeout"_a = 0.0, "store"_a = "",
           py::kw_only(), "span"_a = py::none())
      .def("head", &Group::head, "key"_a, "preference"_a = "", "timeout"_a = 0.0)
      .def("remove", &Group::remove, "key"_a, "mode"_a = "", "timeout"_a = 0.0, "region"_a = "")
      .def("list", &Group::list, "prefix"_a = "", "start_after"_a = "", "most"_a = 1000,
           "timeout"_a = 0.0, "store"_a = "")
      .def("upload", &Group::upload, "path"_a, "key"_a, "metadata"_a = none,
           "progress"_a = py::none())
      .def("download", &Group::download, "key"_a, "path"_a, "progress"_a = py::none())
      .def("put_async", &Group::put_async, "key"_a, "body"_a, "done"_a, "metadata"_a = none,
           "mode"_a = "", "timeout"_a = 0.0)
      .def("get_async", &Group::get_async, "key"_a, "done"_a, "preference"_a = "",
           "timeout"_a = 0.0)
      .def("remove_async", &Group::remove_async, "key"_a, "done"_a, "mode"_a = "",
           "timeout"_a = 0.0)
      .def("pause", &Group::pause, "target"_a)
      .def("resume", &Group::resume, "target"_a)
      .def("add_target", &Group::add_target, "target"_a)
      .def("remove_target", &Group::remove_target, "target"_a)
      .def("full_sync", &Group::full_sync, "target"_a, "timeout"_a = kHour)
      .def("set_workers", &Group::set_workers, "target"_a, "workers"_a)
      .def("suspend_reads", &Group::suspend_reads, "target"_a)
      .def("resume_reads", &Group::resume_reads, "target"_a)
      .def("list_backups", &Group::list_backups, "query"_a)
      .def("delete_backup", &Group::delete_backup, "key"_a)
      .def("apply_retention", &Group::apply_retention, "retention"_a)
      .def("move_primary", &Group::move_primary, "kind"_a, "to"_a = "", "dry_run"_a = false)
      .def("review", &Group::review, "kind"_a = "", "store"_a = "", "start_after"_a = "",
           "most"_a = 1000)
      .def("resolve", &Group::resolve, "id"_a, "action"_a)
      .def("versions", &Group::versions, "key"_a)
      .def("restore", &Group::restore, "options"_a)
      .def("replicate", &Group::replicate, "key"_a, "urgent"_a = false, py::keep_alive<0, 1>())
      .def("sync_all", &Group::sync_all, "timeout"_a = kHour)
      .def("copy_back", &Group::copy_back, "target"_a)
      .def("verify", &Group::verify, "target"_a, "level"_a = "checksum", "timeout"_a = kHour)
      .def("status", &Group::status)
      .def("probe", &Group::probe)
      .def("metrics", &Group::metrics)
      .def("prometheus", &Group::prometheus, "alias"_a = "")
      .def("replication_status", &Group::replication_status)
      .def("kpis", &Group::kpis)
      .def("multi_master", &Group::multi_master, py::keep_alive<0, 1>())
      .def("events", &Group::events)
      .def("on_event", &Group::on_event, "handler"_a)
      .def("remove_handler", &Group::remove_handler, "handler"_a)
      .def("stop_waiting", &Group::stop_waiting)
      .def("close", &Group::close, "drain_for"_a = py::none());
}

}  // namespace

PYBIND11_MODULE(_native, module) {
  using namespace py::literals;  // NOLINT(google-build-using-namespace): "name"_a
  bind_single_store(module);
  py::class_<Cancellation>(module, "Cancellation")
      .def(py::init<>())
      .def("bind", &Cancellation::bind)
      .def("cancel", &Cancellation::cancel)
      .def_static("check", &Cancellation::check);

  py::class_<NativeJob>(module, "Job")
      .def("status", &NativeJob::status)
      .def("wait", &NativeJob::wait, "timeout"_a = 300.0);
  bind_group(module);
  bind_databases(module);
  module.def("defer_sigterm", [] { return value_of(defer_sigterm()); });
  module.def("set_observed", &set_observed, "is_observed"_a);
  module.def("close_all", &NativeReplicatedStore::close_all);
  py::module_::import("atexit").attr("register")(module.attr("close_all"));
}

}  // namespace godwit::python
