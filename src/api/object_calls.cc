#include "api/object_calls.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

#include "api/store_impl.h"

namespace godwit::api {
namespace {

/// The attributes and the first chunk of an object.
struct Beginning {
  Head head;
  std::string begun;
  Ticket rest = 0;  ///< the rest of the body; 0 if there is none
};

class BoundBody final : public Body {
 public:
  BoundBody(CancelRegistration session, std::unique_ptr<Body> inner)
      : session_(std::move(session)), inner_(std::move(inner)) {}
  Task<std::size_t> read(MutableByteSpan into) override { return inner_->read(into); }

 private:
  CancelRegistration session_;
  std::unique_ptr<Body> inner_;
};

/// Opens an object and reads its first chunk, which for most objects is the whole body.
Task<Beginning> read_beginning(const Context& context, Session& session, const std::string& key,
                               const ReadOptions& options, std::unique_ptr<Body>& rest) {
  GODWIT_CO_TRY(group::ReadResult got, co_await session.group().get(context, key, options));
  Bytes size = got.object.info.size;
  if (options.range) {
    size = std::min(size - std::min(size, options.range->offset), options.range->size);
  }
  std::string begun(std::min<Bytes>(size, ObjectCalls::kPiece), '\0');
  const MutableByteSpan room = std::as_writable_bytes(std::span(begun));
  GODWIT_CO_TRY(const std::size_t count, co_await read_full(*got.object.body, room));
  if (size > begun.size()) rest = std::move(got.object.body);
  begun.resize(count);
  co_return Beginning{.head = {.info = std::move(got.object.info),
                               .version = std::move(got.version),
                               .from = std::move(got.from)},
                      .begun = std::move(begun)};
}

/// Starts a get. `call` can cancel it until its body has been read.
Task<Beginning> begin_get(Session& session, const std::string& key, const ReadOptions& options,
                          std::shared_ptr<CancelSource> call) {
  const Context context = session.streaming_context(options.timeout, options.request_id);
  auto closing = context.cancel().on_cancel([call] { call->cancel(); });
  const Context own = context.with_cancel(call->token());
  const ReadOptions how = session.with_default_region(options);
  std::unique_ptr<Body> rest;
  auto beginning = co_await read_beginning(own, session, key, how, rest);
  if (rest) {
    beginning->rest =
        session.keep(std::make_unique<BoundBody>(std::move(closing), std::move(rest)));
  }
  co_return beginning;
}

/// Reads a body that belongs to another event loop, starting with the already buffered `begun`.
class CrossLoopBody final : public Body {
 public:
  CrossLoopBody(World& home, std::string begun, Body& rest)
      : home_(home), begun_(std::move(begun)), rest_(rest) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t first, co_await begun_.read(into));
    if (first > 0) co_return first;
    Task<std::size_t> reading = read_full(rest_, into);
    co_return co_await asio::co_spawn(home_.executor(), std::move(reading), asio::use_awaitable);
  }

 private:
  World& home_;
  MemoryBody begun_;
  Body& rest_;
};

Task<Receipt> put_far(Session& session, const std::string& key, World& home, const SentBody& sent,
                      CrossLoopBody& body, const WriteOptions& options) {
  const Context context = session.streaming_context(options.timeout, options.request_id);
  // The posted call runs before this call's completion, so `sent` is still alive.
  const CancelRegistration leaving = context.cancel().on_cancel(
      [&home, &sent] { asio::post(home.executor(), [&sent] { sent.give_up(); }); });
  const transfer::Incoming incoming{.body = &body, .size = sent.size};
  co_return co_await session.group().put(context, key, incoming, options);
}

Task<ListPage> list_some(Session& session, const ListRange& range, std::size_t most,
                         const ReadOptions& options) {
  GODWIT_CO_TRY(const Ticket listing, co_await session.open_listing(range, options));
  ListPage found;
  Result<std::vector<ListEntry>> page;
  do {
    page = co_await session.next_page(listing, options);
    if (page) std::ranges::move(*page, std::back_inserter(found.entries));
  } while (page && !page->empty() && found.entries.size() <= most);
  GODWIT_CO_CHECK(co_await session.end(listing));
  if (!page) co_return std::unexpected(page.error());
  found.has_more = found.entries.size() > most;
  if (found.has_more) found.entries.resize(most);
  co_return found;
}

}  // namespace

/// The remainder of an object's body. The session holds the body until this object is destroyed.
class ObjectCalls::Rest final : public Body {
 public:
  Rest(ReplicatedStore::Impl& in, Ticket ticket) : in_(in), ticket_(ticket) {}
  Rest(Rest&&) = delete;
  ~Rest() override {
    (void)thrown_by([this] {
      in_.on_engine([&session = in_.session, ticket = ticket_] { session.drop(ticket); });
    });
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    auto work = in_.session.read_body(ticket_, into);
    co_return co_await in_.runner.await(std::move(work));
  }

 private:
  ReplicatedStore::Impl& in_;
  Ticket ticket_;
};

ObjectCalls::ObjectCalls(World& caller, ReplicatedStore& store, CancelToken unwanted)
    : caller_(caller), in_(*store.impl_), unwanted_(std::move(unwanted)) {}

GroupOnLoop ObjectCalls::on_loop(ReplicatedStore& store) {
  Session& session = store.impl_->session;
  return {session.group(), session.streaming_context({}, {})};
}

Task<OpenObject> ObjectCalls::get(const std::string& key, const ReadOptions& options) {
  auto call = std::make_shared<CancelSource>();
  const CancelRegistration leaving =
      unwanted_.on_cancel([this, call] { in_.on_engine([call] { call->cancel(); }); });
  auto work = begin_get(in_.session, key, options, call);
  GODWIT_CO_TRY(Beginning got, co_await in_.runner.await(std::move(work)));
  OpenObject object{.head = std::move(got.head), .begun = std::move(got.begun)};
  if (got.rest != 0) object.rest = std::make_unique<Rest>(in_, got.rest);
  co_return object;
}

Task<Head> ObjectCalls::head(const std::string& key, const ReadOptions& options) {
  auto work = in_.session.head(key, options);
  co_return co_await in_.runner.await(std::move(work));
}

Task<Receipt> ObjectCalls::put(const std::string& key, const SentBody& sent,
                               const WriteOptions& options) {
  const Bytes most = sent.size.value_or(kMaxBufferedBody);
  std::string begun;
  if (most <= kMaxBufferedBody) {
    GODWIT_CO_TRY(begun, co_await read_up_to(*sent.body, {}, most + 1));
    if (begun.size() <= most) {
      auto work = in_.session.put(key, begun, options);
      co_return co_await in_.runner.await(std::move(work));
    }
  }
  CrossLoopBody far(caller_, std::move(begun), *sent.body);
  auto work = put_far(in_.session, key, caller_, sent, far, options);
  co_return co_await in_.runner.await(std::move(work));
}

Task<Receipt> ObjectCalls::remove(const std::string& key, const WriteOptions& options) {
  auto work = in_.session.remove(key, options);
  co_return co_await in_.runner.await(std::move(work));
}

Task<ListPage> ObjectCalls::list(const ListRange& range, std::size_t most,
                                 const ReadOptions& options) {
  auto work = list_some(in_.session, range, most, options);
  co_return co_await in_.runner.await(std::move(work));
}

}  // namespace godwit::api
