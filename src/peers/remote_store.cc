#include "peers/remote_store.h"

#include <utility>

#include "base/checksum.h"
#include "peers/batcher.h"
#include "world/signal.h"

namespace godwit::peers {
namespace {

/// Gets of objects up to this size share a call.
constexpr Bytes kMaxSmallObject = 16 * kKiB;
/// A batch leaves out an object that takes longer to read, so that one key cannot delay the others.
constexpr Duration kSmallReadTimeout = std::chrono::seconds(2);

/// Returns a get's share of a batch. The factor keeps the keys below `kMaxArgumentsSize`.
Bytes batched_size(const std::string& key, Bytes size) { return kKiB + 8 * key.size() + size; }

/// Leaves `object` empty after an error, which the caller's separate get then reports.
asio::awaitable<void> read_small_object(const Context& context, const replica::RecentBodies& bodies,
                                        const KeyRequest& request, SmallObject& object) {
  const GetOptions whole;
  Result<GetResult> got = co_await bodies.get(context, request.key, request.write, whole);
  if (!got || got->info.size > kMaxSmallObject) co_return;
  Result<std::string> body = co_await read_all(*got->body, kMaxSmallObject);
  if (!body || body->size() != got->info.size) co_return;
  object.head = {std::move(got->info), bodies.store().capabilities().etag_is_md5};
  object.body = *std::move(body);
}

std::unexpected<Error> read_only() {
  return fail(Code::unsupported, "only the node that serves this store can write to it");
}

/// Marks read errors as `not_applied`. Reads use POST, so the transport reports an unknown outcome,
/// and a failed copy would then count as a possibly applied write although nothing was written.
class RemoteBody final : public Body {
 public:
  explicit RemoteBody(std::unique_ptr<Body> inner) : inner_(std::move(inner)) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    auto count = co_await inner_->read(into);
    if (count) co_return count;
    co_return fail(std::move(count).error().with(Outcome::not_applied));
  }

 private:
  std::unique_ptr<Body> inner_;
};

class RemoteListing final : public Listing {
 public:
  RemoteListing(const http::RpcClient& client, ListOptions range)
      : client_(client), range_(std::move(range)) {}
  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_TRY(auto page,
                  co_await ask<std::vector<ListEntry>>(context, client_, "list", encode(range_)));
    if (!page.empty()) range_.start_after = page.back().key;
    co_return page;
  }

 private:
  const http::RpcClient& client_;
  ListOptions range_;  ///< the part that remains to be listed
};

/// The state that a remote store shares with its views.
struct RemoteStoreState {
  explicit RemoteStoreState(const http::RpcClient& client)
      : identity{.scheme = "node",
                 .url = client.url(),
                 .service = client.url(),
                 .location = client.url()},
        gets([&client](const Context& context, const std::vector<KeyRequest>& keys) {
          return ask<std::vector<SmallObject>>(context, client, "gets", encode(keys));
        }) {}

  StoreIdentity identity;
  Capabilities capabilities{.user_metadata = true};
  Batcher<KeyRequest, SmallObject> gets;
};

class RemoteStoreClient final : public RemoteStore {
 public:
  RemoteStoreClient(const http::RpcClient& client, const bool& is_unresponsive)
      : client_(client), is_unresponsive_(is_unresponsive) {}

  [[nodiscard]] std::unique_ptr<Store> view_for(catalog::Dot write) const override {
    auto view = std::make_unique<RemoteStoreClient>(*this);
    view->write_ = write;
    return view;
  }
  [[nodiscard]] const StoreIdentity& identity() const override { return state_->identity; }
  [[nodiscard]] const Capabilities& capabilities() const override { return state_->capabilities; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
    auto remote =
        co_await ask<RemoteObjectInfo>(context, client_, "head", encode(KeyRequest{key, write_}));
    if (!remote) co_return read_error(std::move(remote).error(), "head", key);
    co_return learn(*std::move(remote));
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    const bool is_small = options.size_hint && *options.size_hint <= kMaxSmallObject;
    if (is_small && !is_unresponsive_ && !options.range && options.if_match.empty()) {
      const KeyRequest request{key, write_};
      auto shared =
          co_await state_->gets.send(context, request, batched_size(key, *options.size_hint));
      if (!shared) co_return read_error(std::move(shared).error(), "get", key);
      if (std::optional<SmallObject>& object = *shared; object && object->head) {
        co_return GetResult{.info = learn(*std::move(object->head)),
                            .body = std::make_unique<MemoryBody>(std::move(object->body))};
      }
    }
    if (is_unresponsive_) co_return fail(Code::unavailable, client_.url() + " is not responding");
    const std::string arguments = encode(GetRequest{key, options, write_});
    auto response = co_await client_.begin(context, "get", arguments);
    if (!response) co_return read_error(std::move(response).error(), "get", key);
    GODWIT_CO_TRY(RemoteObjectInfo remote, decode<RemoteObjectInfo>(object_head(*response)));
    co_return GetResult{.info = learn(std::move(remote)),
                        .body = std::make_unique<RemoteBody>(std::move(response->body))};
  }
  Task<PutResult> put(const Context& /*context*/, const std::string& /*key*/, Upload /*upload*/,
                      const PutOptions& /*options*/) override {
    co_return read_only();
  }
  Task<PutResult> copy(const Context& /*context*/, const std::string& /*key*/,
                       const CopySource& /*source*/, const PutOptions& /*options*/) override {
    co_return read_only();
  }
  Task<std::vector<Result<void>>> remove(const Context& /*context*/,
                                         std::span<const std::string> /*keys*/,
                                         const RemoveOptions& /*options*/) override {
    co_return read_only();
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<RemoteListing>(client_, options);
  }
  Multipart* multipart() override { return nullptr; }
  Task<void> flush(const Context& /*context*/) override { co_return Result<void>(); }
  Task<void> close() override { co_return Result<void>(); }

 private:
  /// Records whether the remote store's ETags are MD5s, which copies use for verification.
  [[nodiscard]] ObjectInfo learn(RemoteObjectInfo remote) {
    state_->capabilities.etag_is_md5 = remote.etag_is_md5;
    return std::move(remote.info);
  }
  [[nodiscard]] std::unexpected<Error> read_error(Error error, const char* operation,
                                                  const std::string& key) const {
    return fail(std::move(error).with(Outcome::not_applied).at(location_of(*this, operation, key)));
  }

  const http::RpcClient& client_;
  const bool& is_unresponsive_;
  std::shared_ptr<RemoteStoreState> state_ = std::make_shared<RemoteStoreState>(client_);
  std::optional<catalog::Dot> write_;  ///< set in a view
};

}  // namespace

std::unique_ptr<RemoteStore> make_remote_store(const http::RpcClient& client,
                                               const bool& is_unresponsive) {
  return std::make_unique<RemoteStoreClient>(client, is_unresponsive);
}

Task<std::vector<SmallObject>> read_small_objects(const Context& context,
                                                  const replica::RecentBodies& bodies,
                                                  const std::string& arguments) {
  GODWIT_CO_TRY(const auto keys, decode<std::vector<KeyRequest>>(arguments));
  if (keys.size() > kMaxRows) co_return fail(Code::invalid_argument, "too many keys in one call");
  std::vector<SmallObject> objects(keys.size());
  const Context bounded = context.with_timeout(kSmallReadTimeout);
  TaskGroup reads(context.world().executor());
  for (std::size_t i = 0; i < keys.size(); ++i)
    reads.spawn(read_small_object(bounded, bodies, keys[i], objects[i]));
  co_await reads.join();
  co_return objects;
}

std::string object_head(const http::Response& response) {
  return from_base64(response.headers.find(kInfoHeader).value_or("")).value_or("");
}

Task<void> send_object(http::Exchange& exchange, const std::string& head, GetResult& object,
                       const GetOptions& part) {
  http::ServerResponse response;
  response.headers.set(kInfoHeader, to_base64(as_bytes(head)));
  GODWIT_CO_TRY(const ByteRange range, resolve_range(part, object.info.size));
  const http::ResponseLength size{.bytes = range.size};
  GODWIT_CO_CHECK(co_await exchange.begin(std::move(response), size));
  co_return co_await http::send_to_end(exchange, *object.body, range.size + 1);
}

}  // namespace godwit::peers
