#pragma once

#include <string>

#include "primary/commit/commit_gate.h"
#include "primary/role/takeover.h"

namespace godwit::primary {

/// Keeps an unseen write of a former primary from replacing a version that a client has read (rule
/// A of tests/model/README.md, and docs/decisions/0035-inherited-versions.md). For example:
///
///   epoch 1  A applies "create lock=x", and fails before any copy.
///   epoch 2  B applies "create lock=y", and fails before any copy.
///   epoch 3  A has returned, and a client reads x. When B returns, y wins by its later epoch.
///
/// In epoch 3 the primary therefore writes x again before the client sees it, so that y loses.
/// Thread safety: engine executor only.
class InheritedVersions {
 public:
  /// All arguments must outlive this object.
  InheritedVersions(const LocalNode& node, const PrimaryLease& lease, Takeover& takeover,
                    Committer& committer, const CommitGate& gate)
      : node_(node), lease_(lease), takeover_(takeover), committer_(committer), gate_(gate) {}

  /// Writes the current state of `key` again in this epoch, if a former primary may hold a write
  /// that would replace that state. Does no I/O before the second change of primary, or once all
  /// stores have rejoined.
  /// Errors: those of a read and a write, with Outcome::not_applied; never not_found.
  [[nodiscard]] Task<void> secure(const Context& context, Member& primary, const std::string& key);

 private:
  [[nodiscard]] Task<bool> is_contested(const Context& context, const Member& primary,
                                        const std::string& key);
  [[nodiscard]] Task<Receipt> rewrite(const Context& context, Member& primary,
                                      const std::string& key);

  const LocalNode& node_;
  const PrimaryLease& lease_;
  Takeover& takeover_;
  Committer& committer_;
  const CommitGate& gate_;
};

}  // namespace godwit::primary
