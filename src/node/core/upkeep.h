#pragma once

#include "node/interface/open_group.h"
#include "primary/serving/primary_group.h"

namespace godwit::node {

/// Aborts the multipart uploads that a crash has left in the store of `member`, once they are older
/// than `age`. Skips a bucket, whose uploads may belong to other programs.
[[nodiscard]] asio::awaitable<void> expire_uploads(const Context& context, log::Member& member,
                                                   Duration age, FailureLog& failures);

/// Returns the scans, comparisons and jobs of `group`. The arguments must outlive the result.
[[nodiscard]] std::unique_ptr<Upkeep> upkeep_of(log::PrimaryGroup& group, FailureLog& failures);

}  // namespace godwit::node
