#include <algorithm>
#include <exception>
#include <filesystem>
#include <iterator>
#include <utility>

#include "godwit/store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "library/caller.h"
#include "library/pipe.h"
#include "library/runner.h"
#include "node/config/plan.h"
#include "node/session/objects.h"
#include "node/threads/thrown_by.h"
#include "store/layers/layers.h"
#include "store/objects.h"
#include "store/schemes/schemes.h"
#include "transfer/content_type.h"
#include "transfer/copies.h"
#include "transfer/incoming.h"
#include "world/process_local.h"

namespace godwit {
namespace {

constexpr std::size_t kMaxCalls = 10'000;
constexpr Bytes kMaxBodySize = kGiB;

/// Interval between progress reports.
constexpr auto kProgressInterval = std::chrono::milliseconds(200);

}  // namespace

/// The implementation of ObjectStore. Its coroutines run on the engine thread.
struct ObjectStore::Impl : ProcessLocal<Impl> {
  enum class Direction : std::uint8_t { upload, download };

  explicit Impl(StoreSpec given) : spec(std::move(given)) {}
  /// Returns the state of `store` in this process. Errors: a forked child cannot open the store.
  static Result<Impl*> of(ObjectStore& store) {
    Impl& impl = store.impl_->in_this_process();
    if (!impl.reopened) return fail(Error(impl.reopened.error()));
    return &impl;
  }
  std::unique_ptr<Impl> reopen() const {
    const library::Uninterrupted under_lock;
    auto fresh = std::make_unique<Impl>(spec);
    if (spec.scheme == "memory") {
      fresh->reopened = fail(Code::precondition_failed, url + " was opened before a fork");
    } else {
      fresh->reopened = library::run(fresh->engine, fresh->open());
    }
    return fresh;
  }

  /// Runs `work(context)` on the engine thread, with a context that the caller can cancel.
  template <class Work>
  node::ResultOf<Work, const Context> run(Work work) {
    return library::run(engine, stoppable(std::move(work), Cancellable::current()));
  }
  template <class Work>
  node::TaskOf<Work, const Context> stoppable(Work work, std::stop_token stop) {
    const node::StopScope scope(Context(engine.world()), stop);
    co_return co_await work(scope.context());
  }

  Task<void> open() {
    client = http::make_client(engine.world(), {});
    add_schemes(registry, *client, databases);
    GODWIT_CO_TRY(auto opened, registry.open(engine.world(), spec));
    store = with_layers(std::move(opened), {});
    co_return Result<void>();
  }
  Task<void> close() {
    if (store) (void)co_await store->close();
    store.reset();
    if (client) (void)co_await client->close();
    client.reset();
    co_return Result<void>();
  }
  Task<void> put(const Context& context, const std::string& key, std::string_view body,
                 const Metadata& metadata, const std::optional<std::string>& expected) {
    ViewBody bytes(as_bytes(body));
    const Upload upload{.body = &bytes, .size = body.size()};
    PutOptions options{.metadata = metadata, .etag = expected.value_or("")};
    if (expected) options.condition = expected->empty() ? Condition::absent : Condition::matches;
    const Capabilities& can = store->capabilities();
    if (expected && !(expected->empty() ? can.put_if_absent : can.put_if_match)) {
      co_return fail(Error(Code::unsupported, url + " cannot test this condition atomically")
                         .with_hint("write through a ReplicatedStore, which can"));
    }
    Result<PutResult> stored = co_await store->put(context, key, upload, options);
    if (stored) co_return Result<void>();
    Error error = std::move(stored).error();
    const bool is_unmet = expected && error.code() == Code::precondition_failed;
    co_return fail(is_unmet ? std::move(error).with(Reason::condition_failed) : std::move(error));
  }
  Task<void> put_stream(const std::string& key, library::Pipe pipe, const Metadata& metadata,
                        std::stop_token stop) {
    const node::StopScope scope(Context(engine.world()), stop);
    const Context& context = scope.context();
    const std::unique_ptr<Body> body = pipe.body(context);
    const transfer::Incoming incoming{.body = body.get()};
    GODWIT_CO_TRY(transfer::PrefetchedBody begun, co_await transfer::prefetch_body(incoming));
    const PutOptions options{.metadata = metadata};
    GODWIT_CO_CHECK(co_await transfer::put_body(context, *store, key, begun, options));
    co_return Result<void>();
  }
  Task<StoredObject> get(const Context& context, const std::string& key,
                         std::optional<ByteRange> range) {
    const GetOptions options{.range = range};
    GODWIT_CO_TRY(GetResult got, co_await store->get(context, key, options));
    const Bytes size = range ? std::min(got.info.size, range->size) : got.info.size;
    GODWIT_CO_TRY(std::string body, co_await node::read_whole(*got.body, size, kMaxBodySize));
    co_return StoredObject{.info = std::move(got.info), .body = std::move(body)};
  }
  /// Uploads or downloads a file. An exception from `progress` cancels the copy and propagates.
  Result<void> copy_file(Direction direction, const std::string& path, const std::string& key,
                         const Metadata& metadata, const BytesSink& progress) {
    GODWIT_CHECK(library::check_may_block(engine));
    std::stop_source abort;
    const Cancellable scope(abort.get_token());
    transfer::Copies copies(engine.world(), {});
    std::optional<Result<void>> copied;
    ConditionVariable ended;
    const auto work = [&](const Context& context) {
      return copy(context, copies, direction, path, key, metadata);
    };
    GODWIT_CHECK(library::start<void>(engine, stoppable(work, Cancellable::current()),
                                      [&](Result<void> result) {
                                        copied = std::move(result);
                                        ended.notify_all();
                                      }));
    const auto poll = [&] { return bytes_while_running(copies, copied, ended); };
    std::exception_ptr thrown;
    while (const auto bytes = library::run_unadmitted(engine, poll()).value()) {
      try {
        if (progress && !thrown) progress(*bytes);
      } catch (...) {
        thrown = std::current_exception();
        abort.request_stop();
      }
    }
    if (thrown) std::rethrow_exception(thrown);
    GODWIT_CHECK(*std::move(copied));
    if (progress) progress(copies.bytes());
    return {};
  }
  /// Returns the bytes copied after one interval, or nullopt as soon as `copied` is set.
  Task<std::optional<Bytes>> bytes_while_running(const transfer::Copies& copies,
                                                 const std::optional<Result<void>>& copied,
                                                 ConditionVariable& ended) {
    const Context interval = Context(engine.world()).with_timeout(kProgressInterval);
    if (co_await ended.wait_until(interval, [&] { return copied.has_value(); }))
      co_return std::nullopt;
    co_return copies.bytes();
  }
  /// Copies between this store and a local file.
  Task<void> copy(const Context& cancellable, transfer::Copies& copies, Direction direction,
                  const std::string& path, const std::string& key, const Metadata& metadata) {
    const bool is_upload = direction == Direction::upload;
    GODWIT_CO_TRY(const auto directory, directory_of(path));
    const std::string name = std::filesystem::path(path).filename();
    Store& source = is_upload ? *directory : *store;
    const std::string& from = is_upload ? name : key;
    const transfer::Annotate annotate = [&](const ObjectInfo& /*source*/, PutOptions& copy) {
      if (!is_upload) return;
      copy.metadata = metadata;
      std::string& type = copy.metadata.content_type;
      if (type.empty()) type = transfer::content_type_of(key);
    };
    GODWIT_CO_TRY(const ObjectInfo info, co_await source.head(cancellable, from));
    const ListEntry entry = godwit::row_of(info);
    auto copier =
        copies.between({.source = source, .target = is_upload ? *store : *directory}, &annotate);
    auto copied = co_await copier.copy(cancellable, entry, is_upload ? key : name);
    const auto closed = co_await directory->close();
    if (!copied) co_return std::unexpected(std::move(copied).error());
    co_return closed;
  }
  Result<std::unique_ptr<Store>> directory_of(const std::string& path) {
    std::error_code error;
    const auto absolute = std::filesystem::absolute(path, error);
    if (error) return fail(Code::invalid_argument, "'" + path + "': " + error.message());
    const StoreSpec parent{.scheme = "file", .prefix = absolute.parent_path()};
    return registry.open(engine.world(), parent);
  }

  Task<std::vector<ListEntry>> list(const Context& context, ListOptions options,
                                    std::size_t max_entries) {
    const auto listing = store->list(options);
    std::vector<ListEntry> entries;
    while (entries.size() < max_entries) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
      if (page.empty()) break;
      std::ranges::move(page, std::back_inserter(entries));
    }
    if (entries.size() > max_entries) entries.resize(max_entries);
    co_return entries;
  }

  node::Engine engine{kMaxCalls, nullptr};
  const StoreSpec spec;
  const std::string url = spec.to_url();
  Result<void> reopened;
  std::unique_ptr<http::Client> client;
  kv::RocksEngine databases;
  StoreRegistry registry;
  std::unique_ptr<Store> store;
};

ObjectStore::ObjectStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Result<std::unique_ptr<ObjectStore>> ObjectStore::open(const std::string& url,
                                                       StoreSecrets secrets) {
  GODWIT_TRY(StoreSpec spec, node::parse_url(url));
  spec.secrets = std::move(secrets);
  if (spec.on_disk()) spec.options.try_emplace("missing", "empty");
  std::unique_ptr<ObjectStore> opened(new ObjectStore(std::make_unique<Impl>(std::move(spec))));
  Impl& impl = *opened->impl_;
  GODWIT_CHECK(library::run(impl.engine, impl.open()));
  return opened;
}

ObjectStore::~ObjectStore() {
  Impl::leak_inherited(impl_);
  if (!impl_) return;
  (void)node::thrown_by([this] { (void)library::run_unadmitted(impl_->engine, impl_->close()); });
}

const std::string& ObjectStore::url() const { return impl_->url; }

Result<void> ObjectStore::put(const std::string& key, std::string_view body,
                              const Metadata& metadata,
                              const std::optional<std::string>& expected_etag) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->run([&](const Context& context) {
    return impl->put(context, key, body, metadata, expected_etag);
  });
}

Result<void> ObjectStore::put(const std::string& key, const Source& source,
                              const Metadata& metadata) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  GODWIT_CHECK(library::check_may_block(impl->engine));
  const library::Pipe pipe;
  Result<void> stored;
  auto done = [pipe, &stored](Result<void> result) {
    stored = std::move(result);
    pipe.close();
  };
  auto put = impl->put_stream(key, pipe, metadata, Cancellable::current());
  GODWIT_CHECK(library::start<void>(impl->engine, std::move(put), std::move(done)));
  pipe.serve(source, impl->engine.world().executor());
  return stored;
}

Result<StoredObject> ObjectStore::get(const std::string& key, std::optional<ByteRange> range) {
  if (range && range->size == 0) return fail(Code::invalid_argument, "the range is empty");
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->run([&](const Context& context) { return impl->get(context, key, range); });
}

Result<ObjectInfo> ObjectStore::head(const std::string& key) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->run([&](const Context& context) { return impl->store->head(context, key); });
}

Result<void> ObjectStore::remove(const std::string& key) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->run([&](const Context& context) { return remove_one(context, *impl->store, key); });
}

Result<void> ObjectStore::upload(const std::string& path, const std::string& key,
                                 const Metadata& metadata, const BytesSink& progress) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->copy_file(Impl::Direction::upload, path, key, metadata, progress);
}

Result<void> ObjectStore::download(const std::string& key, const std::string& path,
                                   const BytesSink& progress) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->copy_file(Impl::Direction::download, path, key, {}, progress);
}

Result<std::vector<ListEntry>> ObjectStore::list(const std::string& prefix,
                                                 const std::string& start_after,
                                                 std::size_t max_entries) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return impl->run([&](const Context& context) {
    return impl->list(context, {.prefix = prefix, .start_after = start_after}, max_entries);
  });
}

}  // namespace godwit
