#pragma once

#include <string>
#include <vector>

#include "transfer/bandwidth.h"
#include "transfer/checkpoint.h"
#include "transfer/copy.h"
#include "transfer/part_layout.h"

namespace godwit::transfer {

/// The parameters and resources for one multipart copy.
struct PartsCopyParams {
  StorePair stores;
  const TransferOptions& options;
  CopyResources resources;
  BandwidthLimiter& bandwidth;
  const Precondition& replaced;
};

/// Returns the put options that preserve `info`'s metadata, mtime, permissions and MD5-based ETag.
[[nodiscard]] PutOptions put_options_for(const StorePair& stores, const ObjectInfo& info,
                                         const Annotate* annotate);

/// Copies one object in parts. Keeps the source's part boundaries, if any, so that the target
/// computes the same ETag, which verifies the copy. If the target refuses those boundaries, copies
/// the object again in a portable layout.
///
/// Resumes from a checkpoint of the same source version. With a state directory, a transient
/// failure or cancellation keeps the upload and checkpoint; other failures abort the upload. An
/// upload that was aborted externally is a transient failure, and the next attempt starts a new
/// upload.
/// Errors: as for Copier::copy.
[[nodiscard]] Task<Bytes> copy_in_parts(const Context& context, const PartsCopyParams& params,
                                        const std::string& source_key,
                                        const std::string& target_key);

/// Like `copy_in_parts`, but cuts the parts from `source`, the response to a GET of the whole
/// object, so the source may be replaced meanwhile. Uploads the parts in order and once each, and
/// aborts the upload after any failure.
[[nodiscard]] Task<void> stream_in_parts(const Context& context, const PartsCopyParams& params,
                                         GetResult& source, const std::string& target_key);

}  // namespace godwit::transfer
