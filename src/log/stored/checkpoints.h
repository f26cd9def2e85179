#pragma once

#include <functional>
#include <vector>

#include "log/log.pb.h"
#include "log/stored/log_objects.h"

// Checkpoints: copies of the catalog's rows, from which the log is replayed.
//
// A full checkpoint has every row. A delta has the rows and tombstones that have changed since its
// base. The store keeps two full checkpoints and all segments since the older one, so any one
// checkpoint may be damaged. Deltas only make opening faster.
namespace godwit::log {

/// Returns the next rows, of at most `kMaxSegmentContent` bytes. An empty block ends the rows.
using BlockSource = std::function<Task<format::Block>()>;
using BlockSink = std::function<Task<void>(format::Block)>;

/// Writes the first checkpoint, which has no rows. REQUIRES: the store has never had a log.
[[nodiscard]] Task<void> create_log(const Context& context, LogObjects& objects);

/// Returns the places of all manifests, newest first.
[[nodiscard]] Task<std::vector<Place>> list_checkpoints(const Context& context,
                                                        LogObjects& objects);
/// Errors: not_found; those of `decode_manifest`; the store's.
[[nodiscard]] Task<format::Manifest> read_manifest(const Context& context, LogObjects& objects,
                                                   const Place& place);
/// Passes the blocks of a checkpoint to `sink`, after those of its bases.
/// Errors: not_found or corrupted if the checkpoint is unusable; those of the store and of `sink`.
[[nodiscard]] Task<void> read_rows(const Context& context, LogObjects& objects,
                                   const format::Manifest& manifest, const BlockSink& sink);

/// Writes the blocks of `source` as the parts of `manifest`, and reads each part back.
/// Errors: corrupted if the store returns other bytes; those of the store and of `source`.
[[nodiscard]] Task<void> write_parts(const Context& context, LogObjects& objects,
                                     format::Manifest& manifest, const BlockSource& source);
/// Writes `manifest` and reads it back, which completes the checkpoint. Errors: as above.
[[nodiscard]] Task<void> write_manifest(const Context& context, LogObjects& objects,
                                        const format::Manifest& manifest);

/// Deletes the checkpoints and segments that neither `newest` nor the previous full checkpoint
/// needs.
/// REQUIRES: `newest` is the last result of Run::checkpoint.
[[nodiscard]] Task<void> collect(const Context& context, LogObjects& objects,
                                 const format::Manifest& newest);

}  // namespace godwit::log
