#pragma once

#include "store/store.h"
#include "transfer/options.h"
#include "transfer/progress.h"

namespace godwit::transfer {

struct GcSummary {
  std::uint64_t found = 0;    ///< unfinished uploads under the prefix
  std::uint64_t removed = 0;  ///< uploads old enough to abort; a dry run only counts them
  std::uint64_t failed = 0;
};

/// Aborts the unfinished multipart uploads, native or emulated, that started more than `older_than`
/// ago. Errors: any from the store.
[[nodiscard]] Task<GcSummary> gc(const Context& context, Store& store, const std::string& prefix,
                                 Duration older_than, Run run, Observer& observer);

}  // namespace godwit::transfer
