#pragma once

#include <memory>

#include "http/connection.h"
#include "http/response_head.h"

namespace godwit::http {

/// Returns a stream for the body that follows `head`. The connection returns to the pool at the end
/// of the body, or is closed if the stream is destroyed before the whole body has arrived. Read
/// errors carry `outcome_on_error`, which states whether the request may have taken effect.
[[nodiscard]] std::unique_ptr<Body> make_response_body(const Context& context, Lease lease,
                                                       const ResponseHead& head,
                                                       Outcome outcome_on_error);

}  // namespace godwit::http
