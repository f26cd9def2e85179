#pragma once

#include "store/store.h"
#include "world/bulkhead.h"
#include "world/disk.h"

namespace godwit::file {

/// Writes a body to `file` at `offset`, in chunks of 256 KiB.
/// `call` describes the job that writes each chunk.
/// Errors: any from the body or the disk; corrupted if the body's length is not `upload.size`.
[[nodiscard]] Task<void> receive_into(const Context& context, const Bulkhead& threads,
                                      BlockingCall call, std::shared_ptr<File> file, Bytes offset,
                                      Upload upload);

}  // namespace godwit::file
