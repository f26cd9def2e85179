#include <algorithm>
#include <filesystem>
#include <future>
#include <iterator>
#include <utility>

#include "godwit/store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "library/runner.h"
#include "node/config/plan.h"
#include "node/session/objects.h"
#include "node/threads/thrown_by.h"
#include "store/layers/layers.h"
#include "store/objects.h"
#include "store/schemes/schemes.h"
#include "transfer/content_type.h"
#include "transfer/copies.h"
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
    auto fresh = std::make_unique<Impl>(spec);
    if (spec.scheme == "memory") {
      fresh->reopened = fail(Code::precondition_failed, url + " was opened before a fork");
    } else {
      fresh->reopened = library::run(fresh->engine, fresh->open());
    }
    return fresh;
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
  Task<void> put(const std::string& key, std::string_view body, const Metadata& metadata) {
    ViewBody bytes(as_bytes(body));
    const Upload upload{.body = &bytes, .size = body.size()};
    const PutOptions options{.metadata = metadata};
    GODWIT_CO_CHECK(co_await store->put(context, key, upload, options));
    co_return Result<void>();
  }
  Task<StoredObject> get(const std::string& key) {
    const GetOptions options;
    GODWIT_CO_TRY(GetResult got, co_await store->get(context, key, options));
    GODWIT_CO_TRY(std::string body,
                  co_await node::read_whole(*got.body, got.info.size, kMaxBodySize));
    co_return StoredObject{.info = std::move(got.info), .body = std::move(body)};
  }
  /// Uploads or downloads a file. An exception from `progress` cancels the copy and propagates.
  Result<void> copy_file(Direction direction, const std::string& path, const std::string& key,
                         const Metadata& metadata, const BytesSink& progress) {
    CancelSource cancel;
    const Context cancellable = context.with_cancel(cancel.token());
    transfer::Copies copies(engine.world(), {});
    std::promise<Result<void>> promise;
    auto done = promise.get_future();
    auto work = copy(cancellable, copies, direction, path, key, metadata);
    auto finish = [promise = std::move(promise)](Result<void> result) mutable {
      promise.set_value(std::move(result));
    };
    GODWIT_CHECK(library::start<void>(engine, std::move(work), std::move(finish)));
    try {
      while (done.wait_for(kProgressInterval) != std::future_status::ready) {
        const auto bytes = library::run(engine, node::deferred([&] { return copies.bytes(); }));
        if (bytes && progress) progress(*bytes);
      }
    } catch (...) {
      (void)library::run_unadmitted(engine, node::deferred([&] {
                                      cancel.cancel();
                                      return Result<void>();
                                    }));
      done.wait();
      throw;
    }
    GODWIT_CHECK(done.get());
    if (progress) progress(copies.bytes());
    return {};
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

  Task<std::vector<ListEntry>> list(ListOptions options, std::size_t max_entries) {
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
  Context context{engine.world()};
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
                              const Metadata& metadata) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return library::run(impl->engine, impl->put(key, body, metadata));
}

Result<StoredObject> ObjectStore::get(const std::string& key) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  return library::run(impl->engine, impl->get(key));
}

Result<ObjectInfo> ObjectStore::head(const std::string& key) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  const auto head = [&] { return impl->store->head(impl->context, key); };
  return library::run(impl->engine, node::deferred(head));
}

Result<void> ObjectStore::remove(const std::string& key) {
  GODWIT_TRY(Impl* const impl, Impl::of(*this));
  const auto remove = [&] { return remove_one(impl->context, *impl->store, key); };
  return library::run(impl->engine, node::deferred(remove));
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
  return library::run(impl->engine,
                      impl->list({.prefix = prefix, .start_after = start_after}, max_entries));
}

}  // namespace godwit
