#pragma once

#include "replica/installer.h"
#include "transfer/incoming.h"

namespace godwit::log {

/// The future row of a body.
struct Destination {
  const std::string& key;
  const Metadata& metadata;
  std::string id;          ///< of the body
  bool is_current = true;  ///< The body belongs under the key's name.
};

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
  /// Returns true if `stage` would make no request.
  [[nodiscard]] bool stays_inline(const std::string& key,
                                  const transfer::PrefetchedBody& bytes) const;
  /// Reads back a body that is not inline, and that no entry has taken. Errors: as for
  /// Bodies::open.
  [[nodiscard]] Task<GetResult> open(const Context& context, const StagedBody& staged) {
    co_return co_await parts_.bodies.open(context, staged.body, staged.location, {});
  }

 private:
  [[nodiscard]] Task<PutResult> upload(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes, format::Location& location,
                                       std::optional<KeyLocks::Held>& held);

  World& world_;
  const Parts parts_;
  const Bytes max_inline_size_;
};

}  // namespace godwit::log
