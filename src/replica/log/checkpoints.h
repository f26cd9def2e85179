#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "replica/log/log.pb.h"
#include "replica/log/log_objects.h"

// Checkpoints: copies of the catalog's rows, from which the log is replayed.
//
// A checkpoint consists of layers. The first layer is *full*, and has every row. Each further layer
// is a *delta* with the rows and tombstones that have changed since the layer below. A checkpoint
// writes only its last layer, and takes the others over from an earlier checkpoint.
//
// The store keeps the newest checkpoint, a *fallback* that shares no layer with the newest, and all
// segments since the fallback. Any one object of a checkpoint may therefore be damaged.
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
/// Passes the blocks of all layers of a checkpoint to `sink`, in order.
/// Errors: not_found or corrupted if the checkpoint is unusable; those of the store and of `sink`.
[[nodiscard]] Task<void> read_rows(const Context& context, LogObjects& objects,
                                   const format::Manifest& manifest, const BlockSink& sink);

/// Adds a layer with the blocks of `source` to `manifest`, and reads each part back.
/// Errors: corrupted if the store returns other bytes; those of the store and of `source`.
[[nodiscard]] Task<void> write_layer(const Context& context, LogObjects& objects,
                                     format::Manifest& manifest, const BlockSource& source);
/// Writes `manifest` and reads it back, which completes the checkpoint. Errors: as above.
[[nodiscard]] Task<void> write_manifest(const Context& context, LogObjects& objects,
                                        const format::Manifest& manifest);

/// Deletes the checkpoints and segments that neither `newest` nor its fallback needs, and returns
/// that fallback. Keeps the layer `unfinished`. Errors: not_found if the store has lost a part of
/// `newest`, or a segment after `gapless_until`, which otherwise advances; the store's.
/// REQUIRES: `newest` is from the last Run::end_checkpoint.
[[nodiscard]] Task<std::optional<format::Manifest>> collect(const Context& context,
                                                            LogObjects& objects,
                                                            const format::Manifest& newest,
                                                            std::optional<Place> unfinished = {},
                                                            Place* gapless_until = nullptr);

}  // namespace godwit::log
