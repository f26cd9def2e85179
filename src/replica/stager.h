#pragma once

#include "replica/installer.h"
#include "transfer/block_checksums.h"
#include "transfer/incoming.h"

namespace godwit::log {

/// The future row of a body.
struct Destination {
  const std::string& key;
  const Metadata& metadata;
  std::string id;          ///< of the body
  bool is_current = true;  ///< The body belongs under the key's name.
};

/// Returns true if a staging that has failed with `error` would also fail in any other way.
[[nodiscard]] bool affects_any_write(const Error& error);

/// Writes the bodies of new objects before their entries exist. No reader sees such a body.
/// Thread safety: engine executor only; calls may run concurrently.
class Stager {
 public:
  /// The parts of the replica. All outlive the stager.
  struct Parts {
    Store& store;
    const Run& run;
    Catalog& catalog;
    Bodies& bodies;
    Installer& installer;
  };

  Stager(World& world, Parts parts, Bytes max_inline_size)
      : world_(world), parts_(parts), max_inline_size_(max_inline_size) {}

  /// Keeps a small body for the segment of its entry. Writes any other body to the key's name if
  /// that is free, and otherwise to a spare. Errors, all not applied: those of transfer::put_body.
  [[nodiscard]] Task<StagedBody> stage(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes);
  /// Like `stage`, for a body with an origin. `unapplied` is that origin, if the catalog does not
  /// know it yet. Errors: also unsupported if the caller should send the bytes instead.
  [[nodiscard]] Task<StagedBody> copy(const Context& context, const Destination& to,
                                      const transfer::Incoming& wanted,
                                      const StagedBody* unapplied);
  /// Returns true if `stage` would make no request.
  [[nodiscard]] bool stays_inline(const std::string& key,
                                  const transfer::PrefetchedBody& bytes) const;
  [[nodiscard]] Bytes max_inline_size() const { return max_inline_size_; }
  /// Reads back a body that is not inline, and that no entry has taken. Errors: as for
  /// Bodies::open.
  [[nodiscard]] Task<GetResult> open(const Context& context, const StagedBody& staged) {
    co_return co_await parts_.bodies.open(context, staged.body, staged.location, {});
  }

 private:
  /// The request that creates the object of a body.
  struct Writer {
    Bytes size = 0;                             ///< 0 if unknown
    bool is_repeatable = false;                 ///< also takes a condition
    const transfer::BlockChecksums& checksums;  ///< complete once `write` has succeeded
    std::function<Task<PutResult>(const Context&, const std::string& name, const PutOptions&)>
        write;
  };
  /// A body of this store.
  struct Source {
    format::Body content;
    format::Location location;
  };

  [[nodiscard]] Task<StagedBody> upload(const Context& context, const Destination& to,
                                        const Writer& writer);
  [[nodiscard]] Task<PutResult> write_object(const Context& context, const Destination& to,
                                             const Writer& writer, format::Location& location,
                                             std::optional<KeyLocks::Held>& held);
  [[nodiscard]] Task<Source> find_source(const Context& context, const std::string& id);
  [[nodiscard]] Task<StagedBody> copy_source(const Context& context, const Destination& to,
                                             const Source& source, ByteRange range,
                                             std::string md5);

  World& world_;
  const Parts parts_;
  const Bytes max_inline_size_;
};

}  // namespace godwit::log
