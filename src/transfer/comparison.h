#pragma once

#include <cstdint>

#include "store/capabilities.h"
#include "store/object.h"
#include "transfer/options.h"

namespace godwit::transfer {

enum class Verdict : std::uint8_t { same, different, unproven };

/// The action for a key that exists on both sides.
enum class Decision : std::uint8_t {
  leave,
  copy,
  ask_time,         ///< copy unless `same_time` (content_check.h)
  ask_content,      ///< copy unless `same_content`
  ask_permissions,  ///< copy unless `same_permissions`
};

/// Compares the listing entries of a key in two stores. Does no I/O, because it runs for every key.
class Comparison {
 public:
  Comparison(const Capabilities& source, const Capabilities& target);

  /// Compares sizes, then ETags if both are content hashes. Returns `unproven` if the sizes match
  /// but an ETag is missing, suspect after a power loss, or based on different part sizes.
  [[nodiscard]] Verdict content(const ListEntry& source, const ListEntry& target) const;
  /// Decides whether to copy under `mode`. A doubtful target is copied in every mode. Under
  /// Compare::automatic, `unproven` pairs are decided by time:
  /// - Two directories: the mtimes must match. If the target's file system may have rounded the
  ///   mtime, compare contents. If the source has the later ctime, compare permissions.
  /// - Two buckets: the target's upload time must not be older than the source's.
  /// - A file and a bucket: they match if the file's ctime precedes the upload, or if the object's
  ///   metadata has the file's mtime (which needs a HEAD).
  [[nodiscard]] Decision decide(const ListEntry& source, const ListEntry& target,
                                Compare mode) const;

 private:
  [[nodiscard]] Decision by_time(const ListEntry& source, const ListEntry& target) const;

  bool etags_comparable_;
  bool source_keeps_times_;
  bool target_keeps_times_;
};

/// Returns true if two times are within 1 ms. File systems and protocols differ in precision.
[[nodiscard]] bool is_same_time(WallTime a, WallTime b);

/// Compares the content ETags of two objects that both have `size` bytes.
[[nodiscard]] Verdict compare_etags(std::string_view source, std::string_view target, Bytes size);

}  // namespace godwit::transfer
