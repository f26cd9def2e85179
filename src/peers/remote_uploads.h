#pragma once

#include <memory>
#include <string>

#include "group/group_interface.h"
#include "http/calls.h"

/// Client and server for multipart uploads that are forwarded to a remote primary; see wire.h.
namespace godwit::peers {

/// Returns a client for multipart uploads to a remote primary. `client` must outlive the result.
[[nodiscard]] std::unique_ptr<Multipart> make_remote_uploads(const http::RpcClient& client,
                                                             std::string store);

/// Handles the call "uploads/NAME" and returns the packed response. `part` is the request body.
[[nodiscard]] Task<std::string> serve_upload_call(const Context& context,
                                                  group::GroupInterface& group, std::string name,
                                                  std::string arguments, Upload part);

}  // namespace godwit::peers
