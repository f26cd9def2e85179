#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "objects/lifecycle.h"
#include "objects/uploads.h"
#include "objects/versions.h"
#include "world/window.h"

namespace godwit::objects {

/// Applies a bucket's lifecycle rules once to all of its uploads and versions, a page at a time.
///
/// A listing only nominates candidates. Before each change, the pass reads the key, the tags and
/// the rules again, and the change is conditional on the key's current version. The primary
/// enforces object locks, as for any client. Thread safety: event loop thread only.
class LifecyclePass {
 public:
  /// Receives each expired subject, with its version or upload ID and the ID of the rule.
  using Observer =
      std::function<void(const LifecycleSubject&, const std::string& id, const std::string& rule)>;
  struct Options {
    std::string name;      ///< of the bucket
    std::string document;  ///< the stored rules
    Observer observer;
    Duration day = kLifecycleDay;
    std::size_t page_size = kMaxPageSize;
  };

  /// `uploads` must outlive this object. REQUIRES: `bucket.reads` selects the primary, if any.
  LifecyclePass(Bucket bucket, Uploads& uploads, Options options);

  /// Processes the next page. REQUIRES: the pass is not done.
  [[nodiscard]] asio::awaitable<void> step();
  /// Returns true at the end, after too many errors, or if the rules or the primary have changed.
  [[nodiscard]] bool is_done() const { return is_done_; }
  /// Returns the last error. The failure of one key does not end the pass.
  [[nodiscard]] const Result<void>& result() const { return result_; }

 private:
  struct Candidate {
    LifecycleSubject subject;
    VersionEntry entry;
    std::optional<HybridTime> current;  ///< the key's current version, according to the listing
  };
  /// What the rules do to a version. An expiration has precedence.
  struct Action {
    std::optional<std::string> expiring_rule = {};
    std::string storage_class = {};

    [[nodiscard]] bool is_none() const { return !expiring_rule && storage_class.empty(); }
    bool operator==(const Action&) const = default;
  };
  /// The versions of one key that the listing has returned so far. A key can span pages.
  struct KeyCursor {
    VersionEntry last = {};
    std::optional<HybridTime> current = {};
    std::uint64_t noncurrent = 0;
  };

  [[nodiscard]] Task<void> abort_uploads();
  [[nodiscard]] Task<void> process_page();
  void visit(const VersionEntry& entry, std::vector<Candidate>& candidates);
  void end_key(std::vector<Candidate>& candidates);
  [[nodiscard]] Task<void> try_apply(Candidate& candidate);
  [[nodiscard]] Task<void> apply(Candidate& candidate);
  [[nodiscard]] Task<void> execute(const Context& context, const Candidate& candidate,
                                   const Object& object, const WriteParams& options);
  [[nodiscard]] Action due_action(const Candidate& candidate) const;
  [[nodiscard]] bool is_locked(const Candidate& candidate) const;
  [[nodiscard]] Task<void> confirm_rules();
  [[nodiscard]] std::optional<std::string> due_rule(const LifecycleSubject& subject) const;

  const Bucket bucket_;
  Uploads& uploads_;
  const Options options_;
  Window window_{bucket_.context.world()};
  Lifecycle lifecycle_;
  std::vector<std::string> prefixes_;  ///< still to be listed, starting with the last
  KeyCursor cursor_;
  bool has_begun_ = false;
  bool is_done_ = false;
  std::size_t failures_ = 0;
  Result<void> result_;
};

}  // namespace godwit::objects
