#pragma once

#include <cstdint>

namespace godwit::postgres {

/// The position that a standby reaches once it has replayed what ends at `position`.
///
/// Where a record ends with its page, PostgreSQL tells a primary's position behind the next page's
/// header, and a standby's before it. Nothing moves an idle standby over a header for 10 seconds
/// and more.
[[nodiscard]] std::uint64_t before_page_header(std::uint64_t position, std::uint64_t segment_size);

}  // namespace godwit::postgres
