#pragma once

#include "mesh/versions.h"
#include "primary/peer.h"

// The calls between the stores of a mesh. A store of this process answers directly
// (mesh_store.h), and a store of another node through the network (remote_store.h). The structs are
// also the messages between nodes, so new members go at the end.
namespace godwit::mesh {

/// A place in the changes of one store. The default precedes all changes.
struct Cursor {
  std::string name = {};     ///< of a row of CHANGE
  log::Position entry = {};  ///< of that row; a restored store may lack the entry

  bool operator==(const Cursor&) const = default;
};

struct ChangeQuery {
  std::string reader;
  Cursor after;
  Cursor merged;       ///< The reader's log has all changes up to here.
  bool waits = false;  ///< for a few seconds, if there is no change
  /// Selects only the system records with this prefix, in the order of their keys. `after` then
  /// names a key.
  std::string records = {};
};

struct ChangePage {
  std::vector<KeyVersions> keys = {};
  Cursor end = {};
  bool has_more = false;  ///< also while the store's objects are being adopted
  bool may_vote = false;  ///< see Vote
};

/// A store's state of a key, for a quorum.
struct Vote {
  KeyVersions state;
  /// The store has every write that it has ever acknowledged. A new or emptied store may not.
  bool may_vote = false;
};

/// A write that the client waits for.
struct Push {
  std::string writer;
  std::vector<KeyVersions> keys;
  std::optional<std::string> bytes = {};  ///< of the first key's current version, if small
};

/// A store's changes which the receiver lacks.
struct Backlog {
  std::uint64_t keys = 0;
  WallTime since{};
};

/// The status of a store, as the store itself sees it.
struct Report {
  log::StoreReport store = {};
  std::optional<Error> fault = {};
  bool is_paused = false;
  bool may_vote = false;
  bool is_complete = false;                      ///< see MeshStore
  std::map<std::string, Backlog> backlogs = {};  ///< of the other stores
  std::uint64_t unfinished = 0;                  ///< merges and installs
  std::uint64_t merged = 0;                      ///< keys
  std::string merge_error = {};
};

/// One store of a mesh, which may be unreachable. Errors of all calls: the store's and the
/// catalog's; unavailable if the store is paused or not open, or its node is unreachable.
/// Thread safety: engine executor only; calls may run concurrently.
class Peer {
 public:
  virtual ~Peer() = default;

  [[nodiscard]] const std::string& name() const { return options().replica.store; }
  [[nodiscard]] virtual const log::MemberOptions& options() const = 0;
  /// Returns true until the first attempt to open or to reach the store has ended.
  [[nodiscard]] virtual bool is_opening() const = 0;
  [[nodiscard]] virtual bool is_paused() const = 0;
  /// Returns why the store does not work now, or null.
  [[nodiscard]] virtual const Error* fault() const = 0;
  [[nodiscard]] bool is_available() const {
    return !is_opening() && fault() == nullptr && !is_paused();
  }
  /// Returns the last report of another node's store.
  [[nodiscard]] virtual Report report() const = 0;

  /// Returns the keys that have changed after `query.after`, or after the beginning if the store
  /// does not know that cursor. Omits the parts of open uploads, which only a completion needs.
  [[nodiscard]] virtual Task<ChangePage> changes(const Context& context,
                                                 const ChangeQuery& query) = 0;
  /// With `pins`, the bodies of the result stay for a moment even if the key changes.
  [[nodiscard]] virtual Task<Vote> vote(const Context& context, const std::string& key,
                                        bool pins) = 0;
  /// Returns once the store durably holds the write, or a later write.
  [[nodiscard]] virtual Task<void> take(const Context& context, const Push& push) = 0;
  /// Calls log::Replica::open_body.
  [[nodiscard]] virtual Task<GetResult> open_body(const Context& context, const format::Body& body,
                                                  const std::optional<ByteRange>& range) = 0;
};

}  // namespace godwit::mesh
