#pragma once

#include <cstddef>

#include "store/store.h"

namespace godwit::transfer {

/// Receives the results of `list_diff`.
class DiffSink {
 public:
  virtual ~DiffSink() = default;
  /// Called once per key with both listing entries, of which at most one is null. May move from the
  /// entries, and must not block. Keys are in byte order within each key range.
  virtual void pair(ListEntry* source, ListEntry* target) = 0;
  /// Called for a source entry that is not an object, such as a symbolic link, before any
  /// target-only keys at or under that name.
  virtual void left_out(const std::string& key, std::string_view what);
  /// Called between pages to apply backpressure. An error aborts the diff.
  [[nodiscard]] virtual Task<void> wait_for_capacity() = 0;
};

struct DiffOptions {
  std::size_t listers = 8;  ///< maximum number of key ranges listed concurrently
  std::size_t page_size = 1000;
  std::string prefix;  ///< only keys with this prefix
};

/// Merge-joins the listings of two stores and passes every key to `sink`. Holds a few pages in
/// memory, regardless of the number of keys.
///
/// If both stores can start a listing at any key, long key ranges are split during the run: an idle
/// listing task takes over the upper half, which it finds with a few one-key LIST requests.
/// Errors: any listing error; corrupted if a listing is out of order. The sink has seen all keys
/// only on success. Use only on the event loop thread.
[[nodiscard]] Task<void> list_diff(const Context& context, Store& source, Store& target,
                                   const DiffOptions& options, DiffSink& sink);

}  // namespace godwit::transfer
