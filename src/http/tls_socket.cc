#include "http/tls_socket.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/ssl/error.hpp>
#include <cerrno>
#include <new>

#include "world/io_threads.h"

namespace godwit::http {

TlsSocket::TlsSocket(World& world, asio::ip::tcp::socket socket, asio::ssl::context& tls)
    : world_(world),
      socket_(std::move(socket)),
      idle_(world.executor()),
      descriptor_(socket_.native_handle()),
      ssl_(SSL_new(tls.native_handle()), SSL_free) {
  static const BIO_METHOD* const kMethod = socket_method();
  BIO* const bio = ssl_ ? BIO_new(kMethod) : nullptr;
  if (bio == nullptr) throw std::bad_alloc();
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl(), bio, bio);
  SSL_set_mode(ssl(), SSL_MODE_RELEASE_BUFFERS);
  SSL_set_read_ahead(ssl(), 1);  // one system call per record instead of two
}

/// Returns OpenSSL's access to the socket. OpenSSL's own socket BIO would raise SIGPIPE.
BIO_METHOD* TlsSocket::socket_method() {
  BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "godwit");
  if (method == nullptr) throw std::bad_alloc();
  BIO_meth_set_read(method, [](BIO* bio, char* into, int size) {
    auto& self = *static_cast<TlsSocket*>(BIO_get_data(bio));
    const auto count = ::recv(self.descriptor_, into, static_cast<std::size_t>(size), MSG_DONTWAIT);
    self.is_drained_ = count > 0 && count < size;
    return self.finish_system_call(bio, count, BIO_FLAGS_READ);
  });
  BIO_meth_set_write(method, [](BIO* bio, const char* bytes, int size) {
    auto& self = *static_cast<TlsSocket*>(BIO_get_data(bio));
    const auto count = ::send(self.descriptor_, bytes, static_cast<std::size_t>(size),
                              MSG_DONTWAIT | MSG_NOSIGNAL);
    return self.finish_system_call(bio, count, BIO_FLAGS_WRITE);
  });
  BIO_meth_set_ctrl(
      method, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
  return method;
}

/// Records a socket error, but reports it to OpenSSL as temporary, so that the peer's alert or
/// response can still be read after a failed write.
int TlsSocket::finish_system_call(BIO* bio, ssize_t count, int direction) {
  BIO_clear_retry_flags(bio);
  if (count > 0) return static_cast<int>(count);
  if (count == 0) {
    socket_error_ = asio::ssl::error::stream_truncated;
  } else if (errno != EAGAIN && errno != EINTR) {
    socket_error_.assign(errno, boost::system::system_category());
  }
  BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
  return -1;
}

/// Interprets the result of an OpenSSL call. Must run on the thread that made the call.
TlsSocket::Attempt TlsSocket::classify(int result) {
  const ErrorCode of_socket = std::exchange(socket_error_, {});
  switch (SSL_get_error(ssl(), result)) {
    case SSL_ERROR_NONE: return {};
    case SSL_ERROR_WANT_READ: return {of_socket, asio::socket_base::wait_read};
    case SSL_ERROR_WANT_WRITE: return {of_socket, asio::socket_base::wait_write};
    case SSL_ERROR_ZERO_RETURN: return {asio::error::eof};
    default: break;
  }
  const auto code = static_cast<int>(ERR_get_error());
  if (code == 0) return {asio::ssl::error::unspecified_system_error};
  return {ErrorCode(code, asio::error::get_ssl_category())};
}

/// Runs `call`, which processes about `size` bytes and returns an OpenSSL result.
asio::awaitable<TlsSocket::Attempt> TlsSocket::attempt(Bytes size, std::function<int()> call) {
  while (is_busy_) co_await idle_.wait();
  if (is_closed_) co_return Attempt{asio::error::operation_aborted};
  is_busy_ = true;
  Attempt result;
  co_await run_on_io_thread(world_, size, [&] {
    ERR_clear_error();
    result = classify(call());
  });
  is_busy_ = false;
  idle_.notify_all();
  if (!is_closed_) co_return result;
  close(result.error);
  co_return Attempt{asio::error::operation_aborted};
}

/// Waits until `last` can be repeated. `cancellations` is the count at the start of the operation.
asio::awaitable<TlsSocket::ErrorCode> TlsSocket::wait(Attempt last, std::uint64_t cancellations) {
  if (last.error || !last.wait) co_return last.error;
  if (cancellations != cancellations_) co_return asio::error::operation_aborted;
  ErrorCode error;
  co_await socket_.async_wait(*last.wait, asio::redirect_error(asio::use_awaitable, error));
  co_return error;
}

asio::awaitable<TlsSocket::ErrorCode> TlsSocket::handshake(int (*role)(SSL*)) {
  for (const std::uint64_t cancellations = cancellations_;;) {
    const Attempt last = co_await attempt(kMinIoJobSize, [&] { return role(ssl()); });
    const ErrorCode error = co_await wait(last, cancellations);
    if (error || !last.wait) co_return error;
  }
}

asio::awaitable<std::size_t> TlsSocket::read(MutableByteSpan into, ErrorCode& error) {
  const std::uint64_t cancellations = cancellations_;
  if (!is_busy_ && !read_error_ && is_drained_ && SSL_has_pending(ssl()) == 0) {
    // An immediate attempt would most likely find nothing. The loop below reports any error.
    co_await socket_.async_wait(asio::socket_base::wait_read,
                                asio::redirect_error(asio::use_awaitable, error));
  } else {
    // A peer that always has data ready must not keep other tasks from running.
    co_await asio::post(world_.executor(), asio::use_awaitable);
  }
  for (error = read_error_; !error;) {
    ErrorCode ignored;
    const std::size_t arrived =
        into.size() < kMinIoJobSize ? 0 : std::min(into.size(), socket_.available(ignored));
    std::size_t count = 0;
    const Attempt last = co_await attempt(arrived, [&] {
      for (std::size_t more = 0; count == 0 || count < arrived; count += more) {
        if (SSL_read_ex(ssl(), into.data() + count, into.size() - count, &more) == 0) return 0;
      }
      return 1;
    });
    read_error_ = last.error;
    if (count > 0) co_return count;
    error = co_await wait(last, cancellations);
  }
  co_return 0;
}

asio::awaitable<void> TlsSocket::write(ByteSpan bytes, ErrorCode& error) {
  for (const std::uint64_t cancellations = cancellations_; !bytes.empty() && !error;) {
    // Limit the length of a job. OpenSSL resumes a partial write when given the same arguments.
    const ByteSpan piece = bytes.first(std::min(bytes.size(), IoPipeline::kBufferSize));
    const Attempt last = co_await attempt(piece.size(), [&] {
      return SSL_write(ssl(), piece.data(), static_cast<int>(piece.size()));
    });
    if (!last.wait) bytes = bytes.subspan(piece.size());
    error = co_await wait(last, cancellations);
  }
}

void TlsSocket::cancel(ErrorCode& error) {
  ++cancellations_;
  socket_.cancel(error);
}

void TlsSocket::close(ErrorCode& error) {
  is_closed_ = true;
  // While an I/O thread uses the descriptor, its number must not be reused. `attempt` closes it.
  if (!is_busy_) socket_.close(error);
}

}  // namespace godwit::http
