#pragma once

#include <cstdint>

namespace godwit::http {

/// Returns the bytes that a TCP socket has received, plus the bytes that its peer has acknowledged.
/// Unlike completed writes, this number follows the peer's pace whatever the size of the kernel's
/// buffers. Returns 0 for a closed socket. Costs one system call. Source: tcp(7), TCP_INFO.
[[nodiscard]] std::uint64_t tcp_bytes_moved(int socket);

}  // namespace godwit::http
