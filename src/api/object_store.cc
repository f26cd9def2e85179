#include <algorithm>
#include <boost/asio/post.hpp>
#include <filesystem>
#include <future>
#include <iterator>
#include <utility>

#include "api/guard.h"
#include "api/plan.h"
#include "api/runner.h"
#include "api/whole_body.h"
#include "godwit/store.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/layers/layers.h"
#include "store/objects.h"
#include "store/schemes/schemes.h"
#include "transfer/content_type.h"
#include "transfer/copies.h"

namespace godwit {
namespace {

constexpr std::size_t kMaxCalls = 10'000;
constexpr Bytes kLargest = kGiB;

/// Interval between progress reports.
constexpr auto kPollInterval = std::chrono::milliseconds(200);

}  // namespace

/// The implementation of ObjectStore. Its coroutines run on the engine thread.
struct ObjectStore::Impl {
  Impl() : runner(kMaxCalls, nullptr) {}

  Task<void> open(StoreSpec spec) {
    client = http::make_client(runner.world(), {});
    add_schemes(registry, *client, engine);
    GODWIT_CO_TRY(auto opened, registry.open(runner.world(), spec));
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
    GODWIT_CO_TRY(std::string body, co_await api::read_whole(*got.body, got.info.size, kLargest));
    co_return StoredObject{.info = std::move(got.info), .body = std::move(body)};
  }
  /// Uploads or downloads a file. An exception from `progress` cancels the copy and propagates.
  Result<void> move(bool up, const std::string& path, const std::string& key,
                    const Metadata& metadata, const BytesSink& progress) {
    CancelSource cancel;
    const Context wanted = context.with_cancel(cancel.token());
    transfer::Copies copies(runner.world(), {});
    std::promise<Result<void>> promise;
    auto done = promise.get_future();
    auto work = [&] { return copy(wanted, copies, up, path, key, metadata); };
    auto tell = [&](Result<void> result) { promise.set_value(std::move(result)); };
    GODWIT_CHECK(runner.start<void>(work, tell));
    try {
      while (done.wait_for(kPollInterval) != std::future_status::ready) {
        const auto bytes = runner.call<Bytes>([&] { return bytes_of(copies); });
        if (bytes && progress) progress(*bytes);
      }
    } catch (...) {
      asio::post(runner.world().executor(), [&] { cancel.cancel(); });
      done.wait();
      throw;
    }
    GODWIT_CHECK(done.get());
    if (progress) progress(copies.bytes());
    return {};
  }
  static Task<Bytes> bytes_of(const transfer::Copies& copies) { co_return copies.bytes(); }
  /// Copies between this store and a local file.
  Task<void> copy(const Context& wanted, transfer::Copies& copies, bool up, const std::string& path,
                  const std::string& key, const Metadata& metadata) {
    GODWIT_CO_TRY(const auto directory, directory_of(path));
    const std::string name = std::filesystem::path(path).filename();
    Store& source = up ? *directory : *store;
    const std::string& from = up ? name : key;
    const transfer::Annotate annotate = [&](const ObjectInfo& /*source*/, PutOptions& copy) {
      if (!up) return;
      copy.metadata = metadata;
      std::string& type = copy.metadata.content_type;
      if (type.empty()) type = transfer::content_type_of(key);
    };
    GODWIT_CO_TRY(const ObjectInfo info, co_await source.head(wanted, from));
    const ListEntry entry = godwit::row_of(info);
    auto copier = copies.between({.source = source, .target = up ? *store : *directory}, &annotate);
    auto copied = co_await copier.copy(wanted, entry, up ? key : name);
    const auto closed = co_await directory->close();
    if (!copied) co_return std::unexpected(std::move(copied).error());
    co_return closed;
  }
  Result<std::unique_ptr<Store>> directory_of(const std::string& path) {
    std::error_code error;
    const auto whole = std::filesystem::absolute(path, error);
    if (error) return fail(Code::invalid_argument, "'" + path + "': " + error.message());
    const StoreSpec spec{.scheme = "file", .prefix = whole.parent_path()};
    return registry.open(runner.world(), spec);
  }

  Task<std::vector<ListEntry>> list(ListOptions options, std::size_t most) {
    const auto listing = store->list(options);
    std::vector<ListEntry> entries;
    while (entries.size() < most) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
      if (page.empty()) break;
      std::ranges::move(page, std::back_inserter(entries));
    }
    if (entries.size() > most) entries.resize(most);
    co_return entries;
  }

  api::Runner runner;
  Context context{runner.world()};
  std::string url;
  std::unique_ptr<http::Client> client;
  kv::RocksEngine engine;
  StoreRegistry registry;
  std::unique_ptr<Store> store;
};

ObjectStore::ObjectStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Result<std::unique_ptr<ObjectStore>> ObjectStore::open(const std::string& url,
                                                       StoreSecrets secrets) {
  GODWIT_TRY(StoreSpec spec, api::parse_url(url));
  spec.secrets = std::move(secrets);
  if (spec.on_disk()) spec.options.try_emplace("missing", "empty");
  std::unique_ptr<ObjectStore> opened(new ObjectStore(std::make_unique<Impl>()));
  Impl& in = *opened->impl_;
  in.url = spec.to_url();
  GODWIT_CHECK(in.runner.call<void>([&] { return in.open(std::move(spec)); }));
  return opened;
}

ObjectStore::~ObjectStore() {
  (void)api::thrown_by([&in = *impl_] {
    in.runner.refuse_calls();
    (void)in.runner.call_anyway<void>([&] { return in.close(); });
  });
}

const std::string& ObjectStore::url() const { return impl_->url; }

Result<void> ObjectStore::put(const std::string& key, std::string_view body,
                              const Metadata& metadata) {
  return impl_->runner.call<void>([&] { return impl_->put(key, body, metadata); });
}

Result<StoredObject> ObjectStore::get(const std::string& key) {
  return impl_->runner.call<StoredObject>([&] { return impl_->get(key); });
}

Result<ObjectInfo> ObjectStore::head(const std::string& key) {
  return impl_->runner.call<ObjectInfo>([&] { return impl_->store->head(impl_->context, key); });
}

Result<void> ObjectStore::remove(const std::string& key) {
  return impl_->runner.call<void>(
      [&] { return godwit::remove_one(impl_->context, *impl_->store, key); });
}

Result<void> ObjectStore::upload(const std::string& path, const std::string& key,
                                 const Metadata& metadata, const BytesSink& progress) {
  return impl_->move(true, path, key, metadata, progress);
}

Result<void> ObjectStore::download(const std::string& key, const std::string& path,
                                   const BytesSink& progress) {
  return impl_->move(false, path, key, {}, progress);
}

Result<std::vector<ListEntry>> ObjectStore::list(const std::string& prefix,
                                                 const std::string& start_after, std::size_t most) {
  return impl_->runner.call<std::vector<ListEntry>>(
      [&] { return impl_->list({.prefix = prefix, .start_after = start_after}, most); });
}

}  // namespace godwit
