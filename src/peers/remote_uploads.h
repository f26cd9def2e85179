#pragma once

#include <memory>
#include <string>

#include "http/calls.h"
#include "topology/replica_group.h"

/// Both ends of the uploads that clients make at a primary on another node: see wire.h.
namespace godwit::peers {

/// See topology::OtherNode::uploads. `caller` outlives it.
[[nodiscard]] std::unique_ptr<Multipart> make_remote_uploads(const http::Caller& caller,
                                                             std::string store);

/// The packed answer to the call "uploads/NAME". `part`: the bytes that were sent with it.
[[nodiscard]] Task<std::string> answer_upload_call(const Context& context,
                                                   topology::ReplicaGroup& group, std::string name,
                                                   std::string arguments, Upload part);

}  // namespace godwit::peers
