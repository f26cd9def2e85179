#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "replica/catalog.h"
#include "replica/inline_bodies.h"

// The copies of bodies in one store: under a key's own name, in a segment, in a spare object, or
// in the spare objects of an upload's parts.
namespace godwit::log {

inline constexpr std::string_view kSpareKeys = ".godwit/bodies/";
/// The size of a spare's name without the body's ID.
inline constexpr std::size_t kSpareStemSize = kSpareKeys.size() + 51;

/// Returns a new ID for a body of `key` in `group`: 12 random bytes, and a checksum of both names.
[[nodiscard]] std::string new_body_id(World& world, std::string_view group, std::string_view key);
/// Returns the ID that `object` has in every review item of the store `store`.
[[nodiscard]] std::string stranger_id(std::string_view store, const ObjectInfo& object);
/// Returns false if `id` was made for another key or group, as after another program's copy.
[[nodiscard]] bool is_body_id_of(std::string_view id, std::string_view group, std::string_view key);
[[nodiscard]] Metadata with_body_id(Metadata metadata, const std::string& id);
/// Returns the body ID in an object's metadata, or "".
[[nodiscard]] std::string body_id_of(const ObjectInfo& object);
/// Returns true if `object`, which has the key's own name, holds `body`.
[[nodiscard]] bool holds(const ObjectInfo& object, const format::Location& body);

/// Owns the object of a staged body, and has that object deleted unless the catalog takes over.
class StagedObject {
 public:
  /// `name` is the exclusive use of the key's name, if the object has that name.
  StagedObject(std::function<void()> abandon, std::optional<KeyLocks::Held> name)
      : abandon_(std::move(abandon)), name_(std::move(name)) {}
  StagedObject(StagedObject&&) = delete;
  ~StagedObject() {
    if (abandon_) abandon_();
  }

  void keep() { abandon_ = nullptr; }

 private:
  std::function<void()> abandon_;
  std::optional<KeyLocks::Held> name_;
};

/// A body that is ready for an entry. Must not outlive its replica.
struct StagedBody {
  format::Body body;
  std::string etag;  ///< for clients
  format::Location location;
  std::string inline_bytes = {};
  std::unique_ptr<StagedObject> object = {};  ///< null for an inline body
  /// A target keeps its copy for the entry while the handle under the target's name exists.
  std::map<std::string, std::shared_ptr<void>> copies = {};
  bool is_new = true;  ///< false if another store has chosen the ID, so the catalog may know it

  [[nodiscard]] bool is_inline() const { return location.has_spare_segment(); }
};

/// Names, reads, copies and deletes the copies of bodies.
/// Errors of all calls: the store's and the catalog's. Thread safety: engine executor only.
class Bodies {
 public:
  /// The arguments must outlive this object.
  Bodies(World& world, Store& store, LogObjects& log, Catalog& catalog, const RunId& run)
      : store_(store), log_(log), catalog_(catalog), run_(run), inline_(world, log) {}

  /// Returns a name that has never been used, and that sorts after all earlier names. The name is
  /// *unrecorded* until `mark_recorded` or `discard`. The name tells a store with a reserve whether
  /// the body is a part of an upload.
  [[nodiscard]] std::string new_spare(const format::Location& body);
  /// Makes later checkpoints say that spares from `name` on must be listed.
  void mark_unrecorded(std::string name) { unrecorded_.insert(std::move(name)); }
  /// Declares that the catalog has the spare `name`.
  void mark_recorded(const std::string& name) { unrecorded_.erase(name); }
  /// Declares that the catalog has `body`. Keeps an inline body for its install, if there is room.
  void mark_applied(StagedBody body);
  void evict(const std::string& id) { inline_.evict(id); }
  /// Returns true if this process has written the spare of `body`.
  [[nodiscard]] bool has_own_spare(const format::Location& body) const;
  /// Returns the name from which a later process must list the spares that a checkpoint lacks.
  [[nodiscard]] std::string first_unrecorded() const;

  using SpareVisitor = std::function<Task<void>(const std::string& name, const std::string& id)>;
  /// Hides the spares of the runs before `generation` from `visit_spares`, so that none is deleted.
  void ignore_runs_before(std::uint64_t generation) { first_known_run_ = generation; }
  /// Visits the spares from the name `first` on, oldest first, except the unrecorded ones.
  [[nodiscard]] Task<void> visit_spares(const Context& context, const std::string& first,
                                        const SpareVisitor& visit);
  /// Returns true if the store still has the whole spare of `body`.
  [[nodiscard]] Task<bool> has_spare(const Context& context, const format::Location& body);

  /// Queues a spare for deletion, but not before `earliest`, when its last write has arrived, and
  /// not while a reader has yet to open it. A spare that the catalog names is never deleted.
  void discard(std::string name, MonoTime earliest = {});
  /// Returns when `delete_discarded` has work, or kNoDeadline.
  [[nodiscard]] MonoTime next_deletion() const;
  [[nodiscard]] Task<void> delete_discarded(const Context& context);

  /// Opens a body, or a range of it, and verifies each block while it is read (G5). The result's
  /// `info` is that of the object that holds the body, if one does.
  /// Errors: not_found if the body is neither in its spare nor under its key's name;
  /// invalid_argument for a range outside the body.
  [[nodiscard]] Task<GetResult> open(const Context& context, const format::Body& body,
                                     const format::Location& location,
                                     const std::optional<ByteRange>& range);
  /// Returns the object that holds a body. Errors: not_found.
  [[nodiscard]] Task<ObjectInfo> head(const Context& context, const format::Location& body);

  /// Writes the spare of a body to the name `to`, within the store if possible. Bytes that pass
  /// through this process are verified with the checksums in `body`, if it has any.
  [[nodiscard]] Task<PutResult> copy_spare(const Context& context, const format::Body& body,
                                           const format::Location& location, const std::string& to,
                                           const PutOptions& options);
  /// Copies the object under a key's own name, with its metadata, to the spare `to`. Only
  /// the `is_background` of `options` counts. Errors: precondition_failed if that object has been
  /// replaced; corrupted if `verifies` is set, and damaged bytes pass through this process.
  [[nodiscard]] Task<PutResult> copy_occupant(const Context& context, const format::Location& body,
                                              const std::string& to, PutOptions options,
                                              bool verifies);
  /// Returns true if `copy_range` works for `body`. `md5` is that of the range, or empty.
  [[nodiscard]] bool can_copy_range(const format::Location& body, ByteRange range,
                                    const std::string& md5) const;
  /// Has the store copy a range of `body` to the name `to`, and sets `md5` if that is empty.
  /// Errors: precondition_failed or not_found if the body has moved.
  [[nodiscard]] Task<PutResult> copy_range(const Context& context, const format::Location& body,
                                           ByteRange range, const std::string& to,
                                           const Metadata& metadata, std::string& md5);
  /// Writes the whole object `source` to the name `to`.
  [[nodiscard]] Task<PutResult> stream(const Context& context, const GetResult& source,
                                       const std::string& to, const PutOptions& options);
  /// Returns a number that grows while `stream` makes progress.
  [[nodiscard]] std::uint64_t streamed() const { return streamed_; }

 private:
  class PiecesBody;
  /// A range of an object. A body is the concatenation of its pieces.
  struct Piece {
    std::string key;
    ByteRange range;
    bool is_whole = true;
  };
  /// While such a list exists, its spares are not deleted.
  using Pieces = std::shared_ptr<const std::vector<Piece>>;

  [[nodiscard]] Task<Pieces> pin_parts(const Context& context, const format::Location& body);
  [[nodiscard]] Task<GetResult> open_spare(const Context& context, const format::Location& body,
                                           const GetOptions& options);
  [[nodiscard]] bool can_copy(std::span<const Piece> pieces) const;
  [[nodiscard]] std::vector<Piece> split(const std::string& key, Bytes size) const;
  [[nodiscard]] Task<PutResult> copy_pieces(const Context& context, std::span<const Piece> pieces,
                                            const std::string& etag, const std::string& to,
                                            PutOptions options, std::string* first_md5 = nullptr);

  Store& store_;
  LogObjects& log_;
  Catalog& catalog_;
  const RunId run_;
  std::uint64_t first_known_run_ = 0;
  std::uint64_t spares_ = 0;
  std::uint64_t streamed_ = 0;
  std::set<std::string> unrecorded_;
  std::multimap<MonoTime, std::string> discarded_;
  std::vector<Pieces::weak_type> pins_;
  InlineBodies inline_;
};

}  // namespace godwit::log
