#pragma once

#include <memory>
#include <string>
#include <vector>

#include "http/server.h"
#include "http/stream.h"

namespace godwit::http {

/// A connection, as the server has it: every read and write has its limit in time.
struct Wire {
  Wire(World& where, const ServerOptions& limits) : world(where), options(limits) {}

  /// False: TLS failed.
  [[nodiscard]] asio::awaitable<bool> shake_hands();
  /// False: the client has gone, or asked for nothing in time.
  /// Failure: as RequestParser::put; timed_out.
  [[nodiscard]] Task<bool> read_head(RequestParser& parser);
  /// Reads more behind what is unread, into about `room` bytes. 0: the client has ended its side.
  [[nodiscard]] Task<std::size_t> read_more(MonoTime deadline, std::size_t room);
  [[nodiscard]] Task<void> write(ByteSpan bytes);
  /// Reads what the client still sends, for a while: an answer is lost when its connection is
  /// closed over unread bytes.
  [[nodiscard]] asio::awaitable<void> drain();
  /// Ends what has had its time, and cancels what a client that has gone has asked for. The server
  /// calls it now and then: no timer for each read and write.
  void look(MonoTime now);

  [[nodiscard]] ByteSpan unread() const {
    return std::as_bytes(std::span(input)).subspan(begin, end - begin);
  }

  World& world;
  const ServerOptions& options;
  std::unique_ptr<Stream> stream;
  TlsStream* secured = nullptr;  ///< `stream`, where it is TLS
  std::string peer;
  bool idle = false;          ///< between two requests, or before the first
  bool has_asked = false;     ///< a whole head has come
  bool is_known = false;      ///< its client has shown who it is
  bool is_leaving = false;    ///< it holds no place any more
  MonoTime waits_since{};     ///< for a request; of one under way: since before that
  std::size_t* neighbours{};  ///< connections of this address

  // What `look` looks at.
  MonoTime expires = kNoDeadline;     ///< the read or write under way has time until then
  bool is_late = false;               ///< it was ended
  bool is_asked = false;              ///< a handler has not begun its answer
  MonoTime answer_due = kNoDeadline;  ///< as of Exchange::answer_by
  CancelSource unwanted;              ///< that answer

  std::vector<char> input;  ///< what is unread is [begin, end)
  std::size_t begin = 0;
  std::size_t end = 0;

 private:
  [[nodiscard]] bool had_time(const boost::system::error_code& error);
};

/// What becomes of the connection after an answer.
enum class Next : std::uint8_t { keep, close };

/// The head of an answer, with the empty line.
[[nodiscard]] std::string write_head(const Answer& answer, AnswerSize size, Next next);

class ServerExchange final : public Exchange {
 public:
  ServerExchange(Wire& wire, RequestParser& parser, RequestHead head, CancelToken stopping)
      : wire_(wire), parser_(parser), head_(std::move(head)), stopping_(std::move(stopping)) {
    wire_.is_asked = true;
    if (wire_.unwanted.token().cancelled()) wire_.unwanted = CancelSource();
  }
  ServerExchange(ServerExchange&&) = delete;
  ~ServerExchange() override {
    wire_.is_asked = false;
    wire_.answer_due = kNoDeadline;
  }

  [[nodiscard]] const RequestHead& head() const override { return head_; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return parser_.length(); }
  void keep_place() override { wire_.is_known = true; }
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Task<std::string> read_body(Bytes most) override;
  [[nodiscard]] Task<void> respond(Answer answer) override;
  [[nodiscard]] Task<void> begin(Answer answer, AnswerSize size) override;
  [[nodiscard]] Task<void> send(ByteSpan bytes) override;
  [[nodiscard]] Task<void> end() override;
  [[nodiscard]] bool answered() const override { return state_ != State::waiting; }
  [[nodiscard]] const CancelToken& stopping() const override { return stopping_; }
  [[nodiscard]] const CancelToken& unwanted() const override { return wire_.unwanted.token(); }
  void answer_by(MonoTime deadline) override { wire_.answer_due = deadline; }
  void refuse_body() override {
    refused_ = true;
    wire_.stream->interrupt();
  }

  /// Before the handler.
  [[nodiscard]] asio::awaitable<void> continue_empty_body();
  /// After the handler. Whether the connection can serve another request.
  [[nodiscard]] asio::awaitable<bool> finish();

 private:
  enum class State : std::uint8_t { waiting, streaming, ended, broken };
  [[nodiscard]] Task<void> pass(ByteSpan bytes);
  [[nodiscard]] Task<void> send_continue();
  /// 0: the body has ended.
  [[nodiscard]] Task<std::size_t> read_piece(MutableByteSpan into, Duration most);
  /// Reads what is left of a body that nobody wants, for a while: an answer is lost when its
  /// connection is closed over unread bytes.
  [[nodiscard]] asio::awaitable<void> discard_body();
  [[nodiscard]] Next next() const;
  [[nodiscard]] bool has_body(unsigned status) const;

  Wire& wire_;
  RequestParser& parser_;
  RequestHead head_;
  CancelToken stopping_;
  State state_ = State::waiting;
  Next next_ = Next::close;
  bool silent_ = false;     // the answer has no body, whatever is sent
  bool chunked_ = false;    // the answer
  Bytes left_ = 0;          // of an answer whose size is known
  bool continued_ = false;  // the client was told to send its body
  bool refused_ = false;    // the body
};

}  // namespace godwit::http
