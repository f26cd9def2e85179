#pragma once

#include <cstdint>

#include "store/capabilities.h"
#include "store/object.h"
#include "transfer/options.h"

namespace godwit::transfer {

enum class Verdict : std::uint8_t { same, different, unproven };

/// What a sync does about a key that both sides have.
enum class Decision : std::uint8_t {
  leave,
  copy,
  ask_time,         ///< copy unless `same_time` (content_check.h)
  ask_content,      ///< copy unless `same_content`
  ask_permissions,  ///< copy unless `same_permissions`
};

/// What two rows of listings prove about one key. Pure and quick: it runs once per key.
class Comparison {
 public:
  Comparison(const Capabilities& source, const Capabilities& target);

  /// Sizes, then content tokens where both stores' tokens tell the content.
  /// `unproven`: the same size, and the tokens do not compare (other part sizes, or none, or one
  /// is doubtful).
  [[nodiscard]] Verdict content(const ListEntry& source, const ListEntry& target) const;
  /// What `mode` makes of it. A target in doubt is copied again under each. `unproven` pairs are
  /// decided by time:
  /// - two directories must agree on it, or their contents, where a disk may have rounded it; where
  ///   the source was touched later than the target, it may have become private;
  /// - of two buckets the target must not be older: each tells when it was put;
  /// - a file and an object of a bucket agree when the file was not touched since the object was
  ///   put, by the clock of its file system, or when the object was put with the file's time, for
  ///   which it must be asked.
  [[nodiscard]] Decision decide(const ListEntry& source, const ListEntry& target,
                                Compare mode) const;

 private:
  [[nodiscard]] Decision by_time(const ListEntry& source, const ListEntry& target) const;

  bool tokens_compare_;
  bool source_keeps_times_;
  bool target_keeps_times_;
};

/// Whether two times are one. File systems and protocols keep them to different fractions.
[[nodiscard]] bool is_one_time(WallTime a, WallTime b);

/// What two content tokens prove about bodies of one size.
[[nodiscard]] Verdict compare_tokens(std::string_view source, std::string_view target, Bytes size);

}  // namespace godwit::transfer
