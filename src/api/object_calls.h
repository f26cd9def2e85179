#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "godwit/replicated_store.h"
#include "world/body.h"
#include "world/context.h"

namespace godwit::group {
class GroupInterface;
}

namespace godwit::api {

/// Direct access to an open store for coroutines on its own event loop, without thread switches.
struct GroupOnLoop {
  group::GroupInterface& group;  ///< valid until the store is closed
  Context context;               ///< without a deadline
};

/// An object whose body is streamed to the reader.
struct OpenObject {
  Head head;
  std::string begun;           ///< the first bytes of the body
  std::unique_ptr<Body> rest;  ///< the remaining bytes; null if there are none
};

/// A request body that is streamed from its sender.
struct SentBody {
  Body* body = nullptr;
  std::optional<Bytes> size;      ///< the required size; absent: read until the end
  std::function<void()> give_up;  ///< aborts a read in progress
};

struct ListPage {
  std::vector<ListEntry> entries;
  bool has_more = false;
};

/// Object operations for coroutines on another event loop, such as the daemon's HTTP server. No
/// call blocks a thread: each runs on the store's loop and is awaited on the caller's loop. Bodies
/// are streamed in chunks, with backpressure.
///
/// Errors of all calls: as for ReplicatedStore. If the store is closed during a transfer, the body
/// fails with `cancelled`. Thread safety: the executor of `caller` only; calls may run
/// concurrently. `caller` and `store` must outlive this object and the bodies that it returns.
/// Cost: two thread switches per call, and two per additional chunk.
class ObjectCalls {
 public:
  /// The number of bytes read per thread switch.
  static constexpr std::size_t kPiece = 256 * kKiB;
  /// Request bodies up to this size are buffered. Larger bodies are streamed.
  static constexpr Bytes kMaxBufferedBody = 4 * kMiB;

  /// `unwanted` cancels a `get` that is still waiting for its first bytes.
  ObjectCalls(World& caller, ReplicatedStore& store, CancelToken unwanted = {});

  /// Returns direct access to `store`. Callable from any thread.
  [[nodiscard]] static GroupOnLoop on_loop(ReplicatedStore& store);

  /// Opens an object, with one read of a store. Has no timeout if `options.timeout` is 0.
  [[nodiscard]] Task<OpenObject> get(const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head(const std::string& key, const ReadOptions& options);
  /// Stores an object. A streamed body has no timeout if `options.timeout` is 0.
  [[nodiscard]] Task<Receipt> put(const std::string& key, const SentBody& sent,
                                  const WriteOptions& options);
  [[nodiscard]] Task<Receipt> remove(const std::string& key, const WriteOptions& options);
  /// Returns up to `most` entries.
  [[nodiscard]] Task<ListPage> list(const ListRange& range, std::size_t most,
                                    const ReadOptions& options);

 private:
  class Rest;

  World& caller_;
  ReplicatedStore::Impl& in_;
  CancelToken unwanted_;
};

}  // namespace godwit::api
