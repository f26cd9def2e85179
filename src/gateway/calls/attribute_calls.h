#pragma once

#include "gateway/calls/call.h"

/// Reads of an object's parts and checksums.
namespace godwit::gateway {

[[nodiscard]] Reply get_attributes(const Call& call);

/// Returns the `partNumber` of a request, or 0 if there is none.
/// Errors: InvalidArgument; InvalidRequest if the request also has a range.
[[nodiscard]] S3Result<std::uint32_t> requested_part(const Request& request);
/// Returns the position of a part, whose size can be 0. An object without recorded parts consists
/// of one part. REQUIRES: `number` > 0. Errors: InvalidPart.
[[nodiscard]] S3Result<ByteRange> range_of_part(const ObjectInfo& object, std::uint32_t number);
/// Opens one part of an object. The body is null if the part is empty or absent.
[[nodiscard]] Task<group::ReadResult> open_part(const Context& context, const Object& object,
                                                std::uint32_t number);
/// Adds the part count and, if the request enables it, the checksum to the response for the part
/// `number`, or for the whole object if `number` is 0. REQUIRES: the part exists.
void add_attribute_headers(const ObjectInfo& object, const Request& request, std::uint32_t number,
                           http::Headers& response);

}  // namespace godwit::gateway
