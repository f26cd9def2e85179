#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "godwit/replicated_store.h"
#include "world/body.h"
#include "world/context.h"

namespace godwit::topology {
class ReplicaGroup;
}

namespace godwit::api {

/// An open store, for coroutines of its own event loop: no call changes the thread.
struct GroupOnLoop {
  topology::ReplicaGroup& group;  ///< until the store is closed
  Context context;                ///< without a deadline
};

/// An object whose body comes at the reader's pace.
struct OpenObject {
  Head head;
  std::string begun;           ///< the beginning of the body
  std::unique_ptr<Body> rest;  ///< what follows; null: nothing does
};

/// A body that comes in at its sender's pace.
struct SentBody {
  Body* body = nullptr;
  std::optional<Bytes> size;      ///< that it must have; absent: as far as it reaches
  std::function<void()> give_up;  ///< ends a read of it that is under way
};

struct ListPage {
  std::vector<ListEntry> entries;
  bool has_more = false;
};

/// The objects of an open store, for coroutines of another event loop, as those of the daemon's
/// server: no call takes a thread. A call runs on the store's loop and is awaited from the
/// caller's; a body passes in pieces, as fast as its reader takes them.
///
/// Failure of all calls: as those of ReplicatedStore.
/// Concurrency: the executor of `caller`; any number of calls at once. Both outlive this and what
/// it yields. The store may be closed meanwhile: bodies end with `cancelled` then.
/// Cost: two changes of the thread for a call, and for each further piece of a body.
class ObjectCalls {
 public:
  /// Of a body that is read, what one change of the thread brings.
  static constexpr std::size_t kPiece = 256 * kKiB;
  /// A body that is sent is held up to this size, and longer ones pass as they come.
  static constexpr Bytes kHeldBody = 4 * kMiB;

  /// `unwanted` ends a `get` that still waits for its first bytes.
  ObjectCalls(World& caller, ReplicatedStore& store, CancelToken unwanted = {});

  /// Any thread.
  [[nodiscard]] static GroupOnLoop on_loop(ReplicatedStore& store);

  /// Costs one read of a store. Where `options.timeout` is 0, it may take as long as the caller
  /// likes.
  [[nodiscard]] Task<OpenObject> get(const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head(const std::string& key, const ReadOptions& options);
  /// Where `options.timeout` is 0, a body that is not held may take as long as its sender likes.
  [[nodiscard]] Task<Receipt> put(const std::string& key, const SentBody& sent,
                                  const WriteOptions& options);
  [[nodiscard]] Task<Receipt> remove(const std::string& key, const WriteOptions& options);
  /// At most `most` entries.
  [[nodiscard]] Task<ListPage> list(const ListRange& range, std::size_t most,
                                    const ReadOptions& options);

 private:
  class Rest;

  World& caller_;
  ReplicatedStore::Impl& in_;
  CancelToken unwanted_;
};

}  // namespace godwit::api
