#include "node/stores/custom_objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cstring>
#include <deque>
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

constexpr Duration kCustomCallTimeout = std::chrono::minutes(1);
constexpr Bytes kCustomPieceSize = kMiB;

/// The shared state of a call into the application's code, which may outlive the waiter.
template <class T>
struct CustomCall {
  std::mutex mutex;
  std::optional<asio::any_io_executor> waiter;  ///< absent once the waiter has given up
  std::optional<Result<T>> result;
  ConditionVariable finished;
};

/// Runs `work` in a new thread, and waits at most kCustomCallTimeout. `work` must own its data.
template <class T>
Task<T> call_custom(const Context& context, std::move_only_function<Result<T>()> work) {
  GODWIT_CO_CHECK(context.check());
  const auto call = std::make_shared<CustomCall<T>>();
  call->waiter = context.world().executor();
  RealThread::spawn_detached([call, work = std::move(work)]() mutable {
    Result<T> result = fail(Code::internal, "no response");
    const auto thrown = thrown_by([&] { result = work(); });
    if (thrown) result = fail(Code::unavailable, "the store threw an exception: " + *thrown);
    const std::scoped_lock lock(call->mutex);
    call->result = std::move(result);
    if (call->waiter) asio::post(*call->waiter, [call] { call->finished.notify_all(); });
  });
  // The thread posts its notification to this event loop, so this wait cannot miss it.
  std::ignore = co_await call->finished.wait(context.with_timeout(kCustomCallTimeout));
  const std::scoped_lock lock(call->mutex);
  call->waiter.reset();
  if (call->result) co_return *std::move(call->result);
  const bool is_cancelled = context.cancel().cancelled();
  co_return fail(
      Error(is_cancelled ? Code::cancelled : Code::timed_out, "the store has not responded")
          .with(Outcome::unknown));
}

/// An application's Reader or Writer, which is never destroyed on the event loop's thread.
template <class Stream>
struct CustomStream {
  explicit CustomStream(std::shared_ptr<CustomStore> owner) : store(std::move(owner)) {}
  CustomStream(CustomStream&&) = delete;
  ~CustomStream() {
    if (!stream) return;
    RealThread::spawn_detached(
        [owner = std::move(store), left = std::move(stream)]() mutable { left.reset(); });
  }

  std::shared_ptr<CustomStore> store;
  std::unique_ptr<Stream> stream;
};

/// Reads a range of an object in pieces.
class CustomBody final : public Body {
 public:
  using Source = std::shared_ptr<CustomStream<CustomStore::Reader>>;

  CustomBody(Context context, Source source, ByteRange range)
      : context_(std::move(context)), source_(std::move(source)), left_(range) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (position_ == piece_.size() && left_.size > 0) {
      if (has_failed_) co_return fail(Code::unavailable, "an earlier read has failed");
      auto work = [source = source_, left = left_]() -> Result<std::string> {
        std::string bytes(std::min(left.size, kCustomPieceSize), '\0');
        GODWIT_CHECK(source->stream->read(left.offset, std::as_writable_bytes(std::span(bytes))));
        if (bytes.size() == left.size) source->stream.reset();
        return bytes;
      };
      has_failed_ = true;
      GODWIT_CO_TRY(piece_, co_await call_custom<std::string>(context_, std::move(work)));
      has_failed_ = false;
      position_ = 0;
      left_ = {left_.offset + piece_.size(), left_.size - piece_.size()};
    }
    const std::size_t count = std::min(into.size(), piece_.size() - position_);
    std::memcpy(into.data(), piece_.data() + position_, count);
    position_ += count;
    co_return count;
  }

 private:
  Context context_;
  Source source_;
  ByteRange left_;
  std::string piece_;
  std::size_t position_ = 0;
  bool has_failed_ = false;  ///< an abandoned call may still use the reader
};

class CustomObjects final : public Driver {
 public:
  CustomObjects(World& world, std::shared_ptr<CustomStore> store)
      : world_(world), store_(std::move(store)), locks_(world) {
    const std::string url = store_->url();
    identity_ = {.scheme = "items", .url = url, .service = url, .location = url + "/"};
    capabilities_.list_has_etag = capabilities_.etag_is_md5 = capabilities_.put_returns_md5 = true;
    capabilities_.list_after_write = capabilities_.user_metadata = capabilities_.tags = true;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return nullptr; }
  Task<void> flush(const Context& /*context*/) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(Opened object, located(co_await open(context, key, Use::head), "head", key));
    co_return std::move(object.info);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(Opened object, located(co_await open(context, key, Use::get), "get", key));
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object.info.size), "get", key));
    co_return GetResult{std::move(object.info),
                        std::make_unique<CustomBody>(context, std::move(object.source), range)};
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    co_return located(co_await write(context, key, upload, options), "put", key);
  }

  Task<PutResult> copy(const Context& /*context*/, const std::string& key,
                       const CopySource& /*source*/, const PutOptions& /*options*/) override {
    co_return located<PutResult>(
        fail(Code::unsupported, "the store does not support server-side copies"), "copy", key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& /*options*/) override {
    std::vector<Result<void>> outcome;
    for (const std::string& key : keys)
      outcome.push_back(located(co_await erase(context, key), "remove", key));
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override;

  /// Returns the application's next page. Errors: corrupted if the page violates the contract.
  Task<std::vector<CustomStore::Entry>> entries(const Context& context, const std::string& prefix,
                                                const std::string& start_after) {
    using Entries = std::vector<CustomStore::Entry>;
    auto work = [store = store_, prefix, start_after]() -> Result<Entries> {
      GODWIT_TRY(Entries page, store->list(prefix, start_after));
      std::string_view last = start_after;
      for (const CustomStore::Entry& entry : page) {
        if (entry.key <= last || !entry.key.starts_with(prefix)) {
          return fail(Code::corrupted, fmt::format("the listing of '{}' has '{}' after '{}'",
                                                   prefix, entry.key, last));
        }
        last = entry.key;
      }
      return page;
    };
    co_return located(co_await call_custom<Entries>(context, std::move(work)), "list", prefix);
  }

 private:
  enum class Use : std::uint8_t { head, get };
  struct Opened {
    ObjectInfo info;
    CustomBody::Source source;
  };

  /// Calculates the ETag of an object that another program has written.
  static Result<std::string> hash_of(CustomStore::Reader& reader, Bytes size) {
    Md5 hash;
    std::vector<std::byte> piece;
    for (Bytes offset = 0; offset < size; offset += piece.size()) {
      piece.resize(std::min(size - offset, kCustomPieceSize));
      GODWIT_CHECK(reader.read(offset, piece));
      hash.update(piece);
    }
    return to_hex(hash.finish());
  }

  Task<Opened> open(const Context& context, const std::string& key, Use use) {
    auto work = [store = store_, key, use]() -> Result<Opened> {
      GODWIT_TRY(std::unique_ptr<CustomStore::Reader> reader, store->open(key));
      if (!reader) return no_such_object();
      const CustomStore::Entry entry = reader->entry();
      std::vector<BodyRecord> records = decode_body_records(entry.attributes);
      if (records.empty()) {
        GODWIT_TRY(records.emplace_back().md5, hash_of(*reader, entry.size));
      }
      Opened object{.info = {.key = key,
                             .size = entry.size,
                             .etag = std::move(records.front().md5),
                             .modified = records.front().modified,
                             .metadata = std::move(records.front().metadata)},
                    .source = std::make_shared<CustomStream<CustomStore::Reader>>(store)};
      if (use == Use::get) object.source->stream = std::move(reader);
      return object;
    };
    co_return co_await call_custom<Opened>(context, std::move(work));
  }

  Task<PutResult> write(const Context& context, const std::string& key, Upload upload,
                        const PutOptions& options) {
    GODWIT_CO_CHECK(check_key(key));
    if (options.condition != Condition::none)
      co_return fail(Code::unsupported, "the store does not support conditional requests");
    const auto target = std::make_shared<CustomStream<CustomStore::Writer>>(store_);
    // Returns a call that appends a piece, and then commits unless `attributes` is empty.
    const auto step = [&](std::string piece, std::string attributes) {
      return [target, key, size = upload.size, bytes = std::move(piece),
              record = std::move(attributes)]() -> Result<void> {
        if (!target->stream) {
          GODWIT_TRY(target->stream, target->store->create(key, size));
          if (!target->stream) return fail(Code::internal, "the store has returned no writer");
        }
        if (!bytes.empty()) GODWIT_CHECK(target->stream->append(bytes));
        if (record.empty()) return {};
        return std::exchange(target->stream, nullptr)->commit(record);
      };
    };
    Md5 hash;
    std::string piece;
    for (Bytes left = upload.size;;) {
      // The extra byte finds the end of the body, where the source reports a wrong checksum.
      const bool is_last = left < kCustomPieceSize;
      GODWIT_CO_TRY(piece,
                    co_await read_up_to(*upload.body, {}, is_last ? left + 1 : kCustomPieceSize));
      if (piece.size() != std::min(left, kCustomPieceSize))
        co_return fail(Code::corrupted, "the body does not have its declared size");
      hash.update(as_bytes(piece));
      if (is_last) break;
      left -= piece.size();
      auto appended = co_await call_custom<void>(context, step(std::move(piece), {}));
      if (!appended) co_return fail(std::move(appended).error().with(Outcome::not_applied));
    }
    const BodyRecord record{.md5 = to_hex(hash.finish()),
                            .modified = options.modified.value_or(world_.wall_now()),
                            .metadata = options.metadata};
    GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
    auto commit = step(std::move(piece), encode_body_records({record}));
    GODWIT_CO_CHECK(co_await call_custom<void>(context, std::move(commit)));
    co_return PutResult{.etag = record.md5};
  }

  Task<void> erase(const Context& context, const std::string& key) {
    GODWIT_CO_TRY(const auto held, co_await locks_.acquire(context, key));
    auto work = [store = store_, key] { return store->erase(key); };
    co_return co_await call_custom<void>(context, std::move(work));
  }

  World& world_;
  std::shared_ptr<CustomStore> store_;
  KeyLocks locks_;
  StoreIdentity identity_;
  Capabilities capabilities_;
};

class CustomListing final : public Listing {
 public:
  CustomListing(CustomObjects& objects, ListOptions options)
      : objects_(objects), options_(std::move(options)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    while (page_.size() < options_.page_size && !has_ended_) {
      if (waiting_.empty()) {
        GODWIT_CO_TRY(auto entries, co_await objects_.entries(context, options_.prefix, fetched_));
        has_ended_ = entries.empty();
        if (has_ended_) break;
        fetched_ = entries.back().key;
        std::ranges::move(entries, std::back_inserter(waiting_));
      }
      GODWIT_CO_CHECK(co_await take(context, waiting_.front()));
      waiting_.pop_front();
    }
    co_return std::exchange(page_, {});
  }

 private:
  /// Adds `entry` or its common prefix to the page, unless the listing excludes it.
  Task<void> take(const Context& context, const CustomStore::Entry& entry) {
    const std::size_t slash = options_.depth == Depth::level
                                  ? entry.key.find('/', options_.prefix.size())
                                  : std::string::npos;
    ListEntry row{.key = entry.key, .size = entry.size};
    if (slash != std::string::npos)
      row = {.key = entry.key.substr(0, slash + 1), .is_prefix = true};
    has_ended_ = !options_.end_before.empty() && row.key >= options_.end_before;
    if (has_ended_ || row.key <= listed_) co_return Result<void>();
    if (const auto records = decode_body_records(entry.attributes);
        !row.is_prefix && !records.empty()) {
      row.etag = records.front().md5;
      row.modified = records.front().modified;
    } else if (!row.is_prefix) {
      const auto info = co_await objects_.head(context, entry.key);
      if (!info && info.error().code() == Code::not_found) co_return Result<void>();
      if (!info) co_return std::unexpected(info.error());
      row = {.key = entry.key, .size = info->size, .etag = info->etag, .modified = info->modified};
    }
    listed_ = row.key;
    page_.push_back(std::move(row));
    co_return Result<void>();
  }

  CustomObjects& objects_;
  const ListOptions options_;
  std::string fetched_ = options_.start_after;  ///< the last key that the store has returned
  std::string listed_ = options_.start_after;   ///< the last key or prefix of the pages
  std::deque<CustomStore::Entry> waiting_;
  std::vector<ListEntry> page_;  ///< survives a failure, so that `next` can be repeated
  bool has_ended_ = false;
};

std::unique_ptr<Listing> CustomObjects::list(const ListOptions& options) {
  return std::make_unique<CustomListing>(*this, options);
}

}  // namespace

std::string encode_body_records(const std::vector<BodyRecord>& records) {
  Packer into;
  into.add(std::uint64_t{records.size()});
  for (const BodyRecord& record : records) {
    into.add(std::string_view(record.md5));
    into.add(static_cast<std::uint64_t>(record.modified.time_since_epoch().count()));
    pack(into, record.metadata);
  }
  return into.take();
}

std::vector<BodyRecord> decode_body_records(const std::string& text) {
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

std::unique_ptr<Store> make_custom_objects(World& world, std::shared_ptr<CustomStore> store) {
  return std::make_unique<CustomObjects>(world, std::move(store));
}

}  // namespace godwit::node
