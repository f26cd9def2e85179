#include "node/stores/item_objects.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <mutex>
#include <utility>

#include "base/checksum.h"
#include "base/packing.h"
#include "node/threads/thrown_by.h"
#include "store/driver.h"
#include "store/packed_metadata.h"
#include "world/condition.h"
#include "world/key_locks.h"
#include "world/real/real_thread.h"

namespace godwit::node {
namespace {

constexpr std::string_view kMetadataPrefix = ".godwit/objects/";
constexpr Duration kCallTimeout = std::chrono::minutes(1);
constexpr Bytes kMaxItemSize = 256 * kMiB;

std::string metadata_id_of(const std::string& key) { return std::string(kMetadataPrefix) + key; }

/// The metadata of one version of an object. The old and new version coexist during a write.
struct BodyRecord {
  std::string md5;
  WallTime modified{};
  Metadata metadata;
};

std::string encode(const std::vector<BodyRecord>& records) {
  Packer into;
  into.add(std::uint64_t{records.size()});
  for (const BodyRecord& record : records) {
    into.add(std::string_view(record.md5));
    into.add(static_cast<std::uint64_t>(record.modified.time_since_epoch().count()));
    pack(into, record.metadata);
  }
  return into.take();
}

/// Decodes a metadata item. Returns an empty list if the item is malformed.
std::vector<BodyRecord> decode(const std::string& text) {
  Unpacker from(text);
  std::vector<BodyRecord> records;
  for (std::uint64_t left = from.number(); left > 0 && !from.is_broken(); --left) {
    BodyRecord record{.md5 = from.text()};
    record.modified = WallTime(WallTime::duration(from.number()));
    record.metadata = unpack_metadata(from);
    records.push_back(std::move(record));
  }
  if (!from.is_complete()) records.clear();
  return records;
}

/// The shared state of a call into the application's code, which may outlive the waiter.
template <class T>
struct ItemCall {
  std::mutex mutex;
  std::optional<asio::any_io_executor> waiter;  ///< absent once the waiter has given up
  std::optional<Result<T>> result;
  ConditionVariable finished;
};

template <class T, class F>
void run_item_call(const std::shared_ptr<ItemCall<T>>& call, ItemStore& items, F& work) {
  Result<T> result = fail(Code::internal, "no response");
  const auto thrown = thrown_by([&] { result = work(items); });
  if (thrown) result = fail(Code::unavailable, "the store threw an exception: " + *thrown);
  const std::scoped_lock lock(call->mutex);
  call->result = std::move(result);
  if (call->waiter) asio::post(*call->waiter, [call] { call->finished.notify_all(); });
}

class ItemObjects final : public Driver {
 public:
  ItemObjects(World& world, std::shared_ptr<ItemStore> items)
      : world_(world), items_(std::move(items)), locks_(world) {
    const std::string url = items_->url();
    identity_ = {.scheme = "items", .url = url, .service = url, .location = url + "/"};
    capabilities_.list_has_etag = capabilities_.etag_is_md5 = capabilities_.put_returns_md5 = true;
    capabilities_.list_after_write = capabilities_.user_metadata = capabilities_.tags = true;
    capabilities_.max_put_size = kMaxItemSize;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return nullptr; }
  Task<void> flush(const Context& /*context*/) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(StoredObject object, located(co_await find(context, key), "head", key));
    co_return std::move(object.info);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(StoredObject object, located(co_await find(context, key), "get", key));
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object.info.size), "get", key));
    std::string bytes = std::move(object.body).substr(range.offset, range.size);
    co_return GetResult{std::move(object.info), std::make_unique<MemoryBody>(std::move(bytes))};
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    co_return located(co_await put_items(context, key, upload, options), "put", key);
  }

  Task<PutResult> copy(const Context& /*context*/, const std::string& key,
                       const CopySource& /*source*/, const PutOptions& /*options*/) override {
    co_return located<PutResult>(
        fail(Code::unsupported, "the store does not support server-side copies"), "copy", key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& /*options*/) override {
    std::vector<Result<void>> outcome;
    for (const std::string& key : keys) {
      outcome.push_back(located(co_await remove_items(context, key), "remove", key));
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override;

  /// Returns the keys of all objects, sorted.
  Task<std::vector<std::string>> keys(const Context& context) {
    auto ids = [](ItemStore& items) { return items.ids(); };
    GODWIT_CO_TRY(std::vector<std::string> keys,
                  located(co_await call_store<std::vector<std::string>>(context, ids), "list", ""));
    std::erase_if(keys, [](const std::string& key) { return key.starts_with(kMetadataPrefix); });
    std::ranges::sort(keys);
    co_return keys;
  }

 private:
  /// Runs `work` on the application's key-value store in a new thread; waits at most kCallTimeout.
  template <class T, class F>
  Task<T> call_store(const Context& context, F work) {
    GODWIT_CO_CHECK(context.check());
    const auto call = std::make_shared<ItemCall<T>>();
    call->waiter = world_.executor();
    RealThread::spawn_detached([call, items = items_, work = std::move(work)]() mutable {
      run_item_call(call, *items, work);
    });
    // The thread posts its notification to this event loop, so this wait cannot miss it.
    (void)co_await call->finished.wait(context.with_timeout(kCallTimeout));
    const std::scoped_lock lock(call->mutex);
    call->waiter.reset();
    if (call->result) co_return *std::move(call->result);
    const bool is_cancelled = context.cancel().cancelled();
    co_return fail(
        Error(is_cancelled ? Code::cancelled : Code::timed_out, "the store has not responded")
            .with(Outcome::unknown));
  }

  Task<std::optional<std::string>> read(const Context& context, const std::string& id) {
    auto work = [id](ItemStore& items) { return items.get(id); };
    co_return co_await call_store<std::optional<std::string>>(context, std::move(work));
  }

  Task<void> write(const Context& context, std::string id, std::string body) {
    auto work = [id = std::move(id), body = std::move(body)](ItemStore& items) {
      return items.put(id, body);
    };
    co_return co_await call_store<void>(context, std::move(work));
  }

  Task<void> erase(const Context& context, const std::string& id) {
    auto work = [id](ItemStore& items) { return items.remove(id); };
    co_return co_await call_store<void>(context, std::move(work));
  }

  Task<StoredObject> find(const Context& context, const std::string& key) {
    GODWIT_CO_TRY(auto body, co_await read(context, key));
    if (!body) co_return no_such_object();
    GODWIT_CO_TRY(const auto text, co_await read(context, metadata_id_of(key)));
    StoredObject object{.info = {.key = key, .size = body->size()}, .body = *std::move(body)};
    object.info.etag = to_hex(md5(as_bytes(object.body)));
    for (BodyRecord& record : decode(text.value_or(std::string()))) {
      if (record.md5 != object.info.etag) continue;
      object.info.modified = record.modified;
      object.info.metadata = std::move(record.metadata);
      break;
    }
    co_return object;
  }

  Task<PutResult> put_items(const Context& context, const std::string& key, Upload upload,
                            const PutOptions& options) {
    GODWIT_CO_CHECK(check_key(key));
    if (options.condition != Condition::none) {
      co_return fail(Code::unsupported, "the store does not support conditional requests");
    }
    GODWIT_CO_TRY(std::string body, co_await read_all(*upload.body, kMaxItemSize));
    if (body.size() != upload.size) co_return fail(Code::corrupted, "the body is truncated");
    GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
    std::vector<BodyRecord> records{{.md5 = to_hex(md5(as_bytes(body))),
                                     .modified = options.modified.value_or(world_.wall_now()),
                                     .metadata = options.metadata}};
    const std::string etag = records.front().md5;
    auto before = co_await find(context, key);
    if (!before && before.error().code() != Code::not_found) {
      co_return std::unexpected(std::move(before).error());
    }
    if (before && before->info.etag != etag) {
      records.push_back({.md5 = before->info.etag,
                         .modified = before->info.modified,
                         .metadata = std::move(before->info.metadata)});
    }
    GODWIT_CO_CHECK(co_await write(context, metadata_id_of(key), encode(records)));
    GODWIT_CO_CHECK(co_await write(context, key, std::move(body)));
    co_return PutResult{.etag = etag};
  }

  /// Deletes the metadata last, because a body without metadata would look like an external write.
  Task<void> remove_items(const Context& context, const std::string& key) {
    GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
    GODWIT_CO_CHECK(co_await erase(context, key));
    co_return co_await erase(context, metadata_id_of(key));
  }

  World& world_;
  std::shared_ptr<ItemStore> items_;
  KeyLocks locks_;
  StoreIdentity identity_;
  Capabilities capabilities_;
};

class ItemListing final : public Listing {
 public:
  ItemListing(ItemObjects& objects, ListOptions options)
      : objects_(objects), options_(std::move(options)), after_(options_.start_after) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (!keys_) {
      GODWIT_CO_TRY(keys_, co_await objects_.keys(context));
    }
    std::vector<ListEntry> page;
    std::string last = after_;
    for (const std::string& key : *keys_) {
      if (page.size() == options_.page_size) break;
      const bool is_past = !options_.end_before.empty() && key >= options_.end_before;
      if (key <= last || is_past || !key.starts_with(options_.prefix)) continue;
      GODWIT_CO_TRY(const auto entry, co_await entry_of(context, key));
      last = entry && entry->is_prefix ? entry->key + '\xff' : key;
      if (entry) page.push_back(*entry);
    }
    after_ = std::move(last);
    co_return page;
  }

 private:
  /// Returns the listing entry for `key`, or nullopt if the key has since been deleted.
  Task<std::optional<ListEntry>> entry_of(const Context& context, const std::string& key) {
    const std::size_t slash =
        options_.depth == Depth::level ? key.find('/', options_.prefix.size()) : std::string::npos;
    if (slash != std::string::npos) {
      co_return ListEntry{.key = key.substr(0, slash + 1), .is_prefix = true};
    }
    const auto info = co_await objects_.head(context, key);
    if (!info && info.error().code() == Code::not_found) co_return std::nullopt;
    if (!info) co_return std::unexpected(info.error());
    co_return ListEntry{
        .key = key, .size = info->size, .etag = info->etag, .modified = info->modified};
  }

  ItemObjects& objects_;
  ListOptions options_;
  std::string after_;
  std::optional<std::vector<std::string>> keys_;  ///< the keys when the listing began
};

std::unique_ptr<Listing> ItemObjects::list(const ListOptions& options) {
  return std::make_unique<ItemListing>(*this, options);
}

}  // namespace

std::unique_ptr<Store> make_item_objects(World& world, std::shared_ptr<ItemStore> items) {
  return std::make_unique<ItemObjects>(world, std::move(items));
}

}  // namespace godwit::node
