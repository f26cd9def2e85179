#pragma once

#include "store/disk_reserve.h"
#include "store/store.h"
#include "world/bulkhead.h"
#include "world/disk.h"

namespace godwit::file {

/// Where a body is written, and the reserve that admits each chunk.
struct Destination {
  std::shared_ptr<File> file;
  Bytes offset = 0;
  std::shared_ptr<DiskReserve> reserve;
  SpaceUse use = SpaceUse::objects;
};

/// Writes a body to a file, in chunks of 256 KiB.
/// `call` describes the job that writes each chunk.
/// Errors: any from the body or the disk; corrupted if the body's length is not `upload.size`.
[[nodiscard]] Task<void> receive_into(const Context& context, const Bulkhead& threads,
                                      BlockingCall call, const Destination& to, Upload upload);

}  // namespace godwit::file
