#pragma once

#include <cstdint>

#include "store/capabilities.h"
#include "store/object.h"
#include "transfer/options.h"

namespace godwit::transfer {

enum class Verdict : std::uint8_t { same, different, unproven };

/// What a sync does with a key that exists in both the source store and the target store.
enum class Decision : std::uint8_t {
  leave,
  copy,
  ask_time,         ///< copy unless the object's metadata has the file's mtime
  ask_content,      ///< copy unless the checksums of the contents match
  ask_permissions,  ///< copy unless the two files have the same permissions
};

/// Compares the listing entries of a key in two stores. Does no I/O, because it runs for every key.
class Comparison {
 public:
  Comparison(const Capabilities& source, const Capabilities& target);

  /// Compares sizes, then ETags if both are content hashes. Returns `unproven` if the sizes match
  /// but an ETag is missing, suspect after a power loss, or based on different part sizes.
  [[nodiscard]] Verdict content(const ListEntry& source, const ListEntry& target) const;
  /// Decides whether to copy. A target that a power loss may have corrupted is always replaced.
  /// Under Compare::automatic, times decide if sizes match and the ETags cannot be compared:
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
