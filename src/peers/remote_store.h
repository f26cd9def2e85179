#pragma once

#include <memory>
#include <string>

#include "http/calls.h"
#include "peers/wire.h"
#include "store/store.h"

namespace godwit::peers {

/// The objects of a replica on another node, to be read: all else is unsupported.
/// While `is_silent` its calls fail at once: a copy holds the lock of its key through all its
/// tries.
[[nodiscard]] std::unique_ptr<Store> make_remote_store(const http::Caller& caller,
                                                       const bool& is_silent);

/// The `head` that `send_object` has sent; "" where there is none.
[[nodiscard]] std::string object_head(const http::Response& answer);
/// The other end of a get: answers with the bytes of `got`, and `head` in kInfoHeader. `part`: what
/// was asked for. Failure: the body's, the connection's.
[[nodiscard]] Task<void> send_object(http::Exchange& exchange, const std::string& head,
                                     GetResult& got, const GetOptions& part);

}  // namespace godwit::peers
