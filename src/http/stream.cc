#include "http/stream.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/ssl/error.hpp>
#include <cerrno>
#include <filesystem>

#include "http/tcp_progress.h"
#include "http/tls_socket.h"
#include "http/unix_socket.h"
#include "world/fork.h"

namespace godwit::http {
namespace {

using asio::ip::tcp;
using boost::system::error_code;

/// The operations that are the same for a plain socket and a `TlsSocket`.
template <class S, class Base>
class SocketStream : public Base {
 public:
  template <class... Args>
  explicit SocketStream(Args&&... args) : socket_(std::forward<Args>(args)...) {}

  asio::awaitable<std::optional<std::size_t>> read_before(World& world, MonoTime deadline,
                                                          MutableByteSpan into,
                                                          error_code& error) override {
    Alarm alarm(world, deadline, [this] { interrupt(); });
    const std::size_t count = co_await this->read(into, error);
    const bool rung = co_await alarm.stop();
    if (!rung || error != asio::error::operation_aborted) co_return count;
    error.clear();
    co_return std::nullopt;
  }

  bool is_idle_and_open() override {
    char one = 0;
    const auto count = ::recv(socket_.native_handle(), &one, 1, MSG_PEEK | MSG_DONTWAIT);
    return count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
  }

  bool peer_closed() override {
    pollfd side{.fd = socket_.native_handle(), .events = POLLRDHUP, .revents = 0};
    return ::poll(&side, 1, 0) > 0;
  }

  Bytes bytes_moved() override { return tcp_bytes_moved(socket_.native_handle()); }

  void interrupt() override {
    error_code ignored;
    socket_.cancel(ignored);
  }

  void close() override {
    error_code ignored;
    socket_.close(ignored);
  }

 protected:
  S socket_;
};

template <class S>
class PlainStream : public SocketStream<S, Stream> {
 public:
  using SocketStream<S, Stream>::SocketStream;

  asio::awaitable<std::size_t> read(MutableByteSpan into, error_code& error) override {
    const asio::mutable_buffer buffer(into.data(), into.size());
    const std::size_t count = co_await this->socket_.async_read_some(
        buffer, asio::redirect_error(asio::use_awaitable, error));
    if (error == asio::error::eof) error.clear();
    co_return count;
  }

  asio::awaitable<void> write(ByteSpan bytes, error_code& error) override {
    // Fast path: most writes fit in the socket buffer. The loop below reports errors.
    const auto sent = ::send(this->socket_.native_handle(), bytes.data(), bytes.size(),
                             MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) bytes = bytes.subspan(static_cast<std::size_t>(sent));
    // Avoid asio::async_write, which passes at most 64 KiB to the kernel at a time.
    while (!bytes.empty() && !error) {
      const asio::const_buffer buffer(bytes.data(), bytes.size());
      const std::size_t count = co_await this->socket_.async_write_some(
          buffer, asio::redirect_error(asio::use_awaitable, error));
      bytes = bytes.subspan(count);
    }
  }
};

class UnixStream final : public PlainStream<UnixSocket> {
 public:
  explicit UnixStream(UnixSocket socket) : PlainStream(std::move(socket)) {
    ::fcntl(socket_.native_handle(), F_SETFD, FD_CLOEXEC);
  }

  void stop_receiving() override { ::shutdown(socket_.native_handle(), SHUT_RD); }
  /// Tests for POLLHUP, because `stop_receiving` also causes POLLRDHUP.
  bool peer_closed() override {
    pollfd side{.fd = socket_.native_handle(), .events = 0, .revents = 0};
    return ::poll(&side, 1, 0) > 0;
  }
  void close() override {
    not_inherited_.reset();
    PlainStream::close();
  }

 private:
  std::optional<CloseOnFork> not_inherited_{socket_.native_handle()};
};

/// Returns the remedy for a certificate verification error.
const char* hint_for(long verified) {
  switch (verified) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "the certificate was issued for other names: use one of them in the endpoint's URL";
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "renew the server's certificate, or set this machine's clock";
    default: return "if you trust the issuing CA, pass its certificate with --ca-file";
  }
}

class SecureStream : public SocketStream<TlsSocket, TlsStream> {
 public:
  using SocketStream::SocketStream;

  asio::awaitable<std::size_t> read(MutableByteSpan into, error_code& error) override {
    const std::size_t count = co_await socket_.read(into, error);
    // A clean EOF is not an error. EOF without TLS close_notify has another code and still fails.
    if (error == asio::error::eof) error.clear();
    co_return count;
  }

  asio::awaitable<void> write(ByteSpan bytes, error_code& error) override {
    return socket_.write(bytes, error);
  }
};

/// Returns the index of the SSL ex_data slot that points to the connection's `TlsSession`.
int session_index() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

/// OpenSSL callback for a new session. Stores a copy, because OpenSSL invalidates the original if
/// its connection ends without a close_notify.
int keep_session(SSL* ssl, SSL_SESSION* given) {
  auto* session = static_cast<TlsSession*>(SSL_get_ex_data(ssl, session_index()));
  if (session != nullptr) session->set(SSL_SESSION_dup(given));
  return 0;
}

class ClientTlsStream final : public SecureStream {
 public:
  ClientTlsStream(World& world, tcp::socket socket, asio::ssl::context& tls, std::string host,
                  TlsSession& session)
      : SecureStream(world, std::move(socket), tls), host_(std::move(host)), session_(session) {}

  Task<void> handshake() override {
    expect_name();
    resume();
    const error_code error = co_await socket_.handshake(SSL_connect);
    if (!error) co_return Result<void>();
    session_.set(nullptr);
    SSL* ssl = socket_.ssl();
    const bool verifies = SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE;
    const long verified = verifies ? SSL_get_verify_result(ssl) : X509_V_OK;
    const std::string who = fmt::format("TLS with {}: ", host_);
    if (verified != X509_V_OK) {
      const std::string why = X509_verify_cert_error_string(verified);
      co_return fail(
          Error(Code::unavailable, fmt::format("{}the server's certificate: {}", who, why))
              .with(Retry::never)
              .with_hint(hint_for(verified)));
    }
    if (is_rejected_connection(error)) co_return fail(connection_refused(who + error.message()));
    Error failure(Code::unavailable, who + error.message());
    if (!is_tls_error(error)) co_return fail(std::move(failure));
    co_return fail(std::move(failure)
                       .with(Retry::never)
                       .with_hint("does the server use TLS 1.2 or later on this port, and not "
                                  "plain http?"));
  }

 private:
  /// Makes OpenSSL check the host name, so that a mismatch appears in the verification result.
  void expect_name() {
    SSL* ssl = socket_.ssl();
    error_code not_an_address;
    asio::ip::make_address(host_, not_an_address);
    if (!not_an_address) {
      X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host_.c_str());
      return;
    }
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    SSL_set1_host(ssl, host_.c_str());
    // Set SNI without OpenSSL's macro, which has a C cast. RFC 6066 §3 allows only host names.
    SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host_.data());
  }

  void resume() {
    SSL* ssl = socket_.ssl();
    SSL_set_ex_data(ssl, session_index(), &session_);
    SSL_SESSION* copy = session_.copy();
    if (copy == nullptr) return;
    SSL_set_session(ssl, copy);
    SSL_SESSION_free(copy);
  }

  std::string host_;
  TlsSession& session_;
};

class ServerTlsStream final : public SecureStream {
 public:
  using SecureStream::SecureStream;

  Task<void> handshake() override {
    const error_code error = co_await socket_.handshake(SSL_accept);
    if (error) co_return fail(Code::unavailable, "TLS with a client: " + error.message());
    co_return Result<void>();
  }
};

std::unexpected<Error> bad_file(const std::string& path, const error_code& error) {
  return fail(Error(Code::invalid_argument, fmt::format("TLS file {}: {}", path, error.message()))
                  .with_hint("expected a readable PEM file"));
}

Result<void> load_cas(asio::ssl::context& tls, const TlsOptions& options) {
  error_code error;
  if (!options.ca_file.empty()) {
    tls.load_verify_file(options.ca_file, error);
    if (error) return bad_file(options.ca_file, error);
  }
  if (options.ca_directory.empty()) return {};
  // OpenSSL reads the directory lazily and reports no error if it is missing.
  if (!std::filesystem::is_directory(options.ca_directory)) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("TLS directory {} is not a directory", options.ca_directory))
                    .with_hint("the directory must hold PEM files named by `openssl rehash`"));
  }
  tls.add_verify_path(options.ca_directory, error);
  return {};
}

/// Allows TLS 1.2 or later, and only ciphers with forward secrecy (RFC 9325 §4.2). All ciphers of
/// TLS 1.3 qualify.
void require_modern_tls(asio::ssl::context& tls) {
  SSL_CTX_set_min_proto_version(tls.native_handle(), TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(tls.native_handle(), "ECDHE+AESGCM:ECDHE+CHACHA20:DHE+AESGCM:!aNULL");
}

/// Loads the certificate and private key, if `options` specifies a certificate.
Result<void> load_certificate(asio::ssl::context& tls, const TlsOptions& options) {
  if (options.certificate_file.empty()) return {};
  const std::string& key = options.key_file.empty() ? options.certificate_file : options.key_file;
  error_code error;
  tls.use_private_key_file(key, asio::ssl::context::pem, error);
  if (error) return bad_file(key, error);
  tls.use_certificate_chain_file(options.certificate_file, error);
  if (error) return bad_file(options.certificate_file, error);
  // OpenSSL silently drops a key that does not match the certificate.
  if (SSL_CTX_check_private_key(tls.native_handle()) == 1) return {};
  return fail(Error(Code::invalid_argument, fmt::format("TLS file {}: the key does not match {}",
                                                        key, options.certificate_file))
                  .with_hint("use the certificate's own private key"));
}

}  // namespace

Alarm::Alarm(World& world, MonoTime deadline, std::function<void()> action)
    : action_(std::move(action)), timer_(world.executor()) {
  timer_.spawn(run(*this, world, deadline));
}

asio::awaitable<void> Alarm::run(Alarm& alarm, World& world, MonoTime deadline) {
  const Result<void> slept = co_await world.sleep_until(deadline, alarm.stopped_.token());
  if (!slept) co_return;
  alarm.rung_ = true;
  alarm.action_();
}

asio::awaitable<bool> Alarm::stop() {
  stopped_.cancel();
  co_await timer_.join();
  co_return rung_;
}

std::unique_ptr<Stream> plain_stream(tcp::socket socket) {
  return std::make_unique<PlainStream<tcp::socket>>(std::move(socket));
}

std::unique_ptr<Stream> unix_stream(UnixSocket socket) {
  return std::make_unique<UnixStream>(std::move(socket));
}

std::unique_ptr<TlsStream> tls_stream(World& world, tcp::socket socket, asio::ssl::context& tls,
                                      std::string host, TlsSession& session) {
  return std::make_unique<ClientTlsStream>(world, std::move(socket), tls, std::move(host), session);
}

std::unique_ptr<TlsStream> server_tls_stream(World& world, tcp::socket socket,
                                             asio::ssl::context& tls) {
  return std::make_unique<ServerTlsStream>(world, std::move(socket), tls);
}

ssl_session_st* TlsSession::copy() const {
  const std::lock_guard lock(mutex_);
  return session_ == nullptr ? nullptr : SSL_SESSION_dup(session_);
}

void TlsSession::set(ssl_session_st* session) {
  const std::lock_guard lock(mutex_);
  SSL_SESSION_free(session_);
  session_ = session;
}

bool is_rejected_connection(const error_code& error) {
  return error == asio::error::connection_refused || error == asio::error::connection_reset ||
         error == asio::error::broken_pipe || error == asio::error::eof ||
         error == asio::ssl::error::stream_truncated;
}

bool is_tls_error(const error_code& error) {
  return error.category() == asio::error::get_ssl_category();
}

Result<std::unique_ptr<asio::ssl::context>> make_server_tls(const TlsOptions& own) {
  auto tls = std::make_unique<asio::ssl::context>(asio::ssl::context::tls_server);
  require_modern_tls(*tls);
  GODWIT_CHECK(load_certificate(*tls, own));
  if (own.ca_file.empty()) return tls;
  GODWIT_CHECK(load_cas(*tls, own));
  SSL_CTX_set_verify(tls->native_handle(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                     nullptr);
  // OpenSSL resumes the sessions of verified clients only within a named context.
  static constexpr std::array<unsigned char, 6> kSessionContext = {'g', 'o', 'd', 'w', 'i', 't'};
  SSL_CTX_set_session_id_context(tls->native_handle(), kSessionContext.data(),
                                 kSessionContext.size());
  return tls;
}

Result<std::unique_ptr<asio::ssl::context>> make_tls(const TlsOptions& all, const TlsOptions& own) {
  auto tls = std::make_unique<asio::ssl::context>(asio::ssl::context::tls_client);
  require_modern_tls(*tls);
  static constexpr std::array<unsigned char, 9> kAlpn = {8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
  SSL_CTX_set_alpn_protos(tls->native_handle(), kAlpn.data(), kAlpn.size());
  SSL_CTX_set_session_cache_mode(tls->native_handle(),
                                 SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_sess_set_new_cb(tls->native_handle(), keep_session);
  error_code error;
  const bool verify = all.verify != VerifyPeer::no && own.verify != VerifyPeer::no;
  if (all.verify == VerifyPeer::except_dates || own.verify == VerifyPeer::except_dates)
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(tls->native_handle()),
                                X509_V_FLAG_NO_CHECK_TIME);
  tls->set_verify_mode(verify ? asio::ssl::verify_peer : asio::ssl::verify_none, error);
  tls->set_default_verify_paths(error);
  GODWIT_CHECK(load_cas(*tls, all));
  GODWIT_CHECK(load_cas(*tls, own));
  GODWIT_CHECK(load_certificate(*tls, own.certificate_file.empty() ? all : own));
  return tls;
}

}  // namespace godwit::http
