#include "transfer/progress.h"

#include "base/enum_names.h"

namespace godwit::transfer {

BOOST_DESCRIBE_ENUM(EventKind, copied, would_copy, deleted, would_delete, failed, retried, resumed,
                    missing, extra, different, doubtful, metadata_only, unreadable, note)

std::string_view to_string(EventKind kind) { return enum_name(kind); }

Task<void> Observer::wait_for_capacity() { co_return Result<void>(); }

}  // namespace godwit::transfer
