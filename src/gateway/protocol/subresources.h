#pragma once

#include <string_view>

namespace godwit::gateway {

/// Returns true if the query parameter `name` selects a route, a version or a part. A signature of
/// version 2 must cover these parameters, or a presigned URL would allow other operations too.
[[nodiscard]] bool is_subresource(std::string_view name);

}  // namespace godwit::gateway
