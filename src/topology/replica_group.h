#pragma once

#include <memory>
#include <string>

#include "catalog/rules.h"
#include "godwit/replicated_store.h"
#include "store/store.h"
#include "topology/events.h"
#include "transfer/incoming.h"

/// How the stores of a group work together. Each topology is one class behind one face.
namespace godwit::topology {

/// An object, and which store has answered.
struct Answer {
  GetResult object;
  Version version;
  std::string from;
};

/// A put or a removal on its way to the store that takes it.
struct ClientWrite {
  const std::string& key;
  transfer::BegunBody* body = nullptr;  ///< null: a removal
  const WriteOptions& options;
  /// What it replaces beside all that the store knows: what earlier tries may have left.
  catalog::Clock replaced = {};

  /// Its body is not held, and can be sent only once.
  [[nodiscard]] bool is_large() const { return body != nullptr && !body->is_whole; }
};

/// Where clients put the parts of large bodies.
struct Uploads {
  std::string store;
  /// Lives as long as the group. An upload is completed by a `put` of transfer::Uploaded.
  Multipart* multipart = nullptr;
};

/// Stores that hold the same objects.
///
/// `WriteOptions` and `ReadOptions` are those of ReplicatedStore; their time limits are the
/// context's. Failure of all: as ReplicatedStore says; unsupported, with a hint, for options that
/// only other topologies know.
/// Concurrency: engine executor; any number of calls at once.
class ReplicaGroup {
 public:
  virtual ~ReplicaGroup() = default;

  [[nodiscard]] virtual Task<Receipt> put(const Context& context, const std::string& key,
                                          const transfer::Incoming& body,
                                          const WriteOptions& options) = 0;
  [[nodiscard]] virtual Task<Receipt> remove(const Context& context, const std::string& key,
                                             const WriteOptions& options) = 0;
  [[nodiscard]] virtual Task<Answer> get(const Context& context, const std::string& key,
                                         const ReadOptions& options) = 0;
  [[nodiscard]] virtual Task<Head> head(const Context& context, const std::string& key,
                                        const ReadOptions& options) = 0;
  /// Starts no I/O. Lives no longer than the group.
  [[nodiscard]] virtual std::unique_ptr<Listing> list(const ListOptions& range,
                                                      const ReadOptions& options) = 0;
  /// Those of `store`; "": of the one that takes writes now. Failure: not_found where that one
  /// takes none any more, or not through this node; unsupported where it has no uploads in parts.
  [[nodiscard]] virtual Task<Uploads> uploads(const Context& context, const std::string& store) = 0;

  /// But for what only ReplicatedStore knows.
  [[nodiscard]] virtual GroupStatus status() const = 0;
  [[nodiscard]] virtual ReplicationMetrics metrics() const = 0;
  [[nodiscard]] virtual Events& events() = 0;
  /// Asks each store to take, show and remove an object.
  [[nodiscard]] virtual asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) = 0;
  /// Ends what is in the background. What is not delivered goes on after the next opening.
  [[nodiscard]] virtual Task<void> close() = 0;
};

/// Of an upload that was begun at `store`.
[[nodiscard]] inline std::unexpected<Error> upload_elsewhere(const std::string& store) {
  return fail(Error(Code::not_found, "the upload is at " + store + ", which takes no writes here")
                  .with_hint("begin it anew"));
}

}  // namespace godwit::topology
