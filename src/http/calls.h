#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "http/server.h"
#include "http/transport.h"

/// Calls of one node by another: a POST to PATH + CALL with packed arguments (base/packing.h). The
/// answer is a packed value, or an error. While it is worked on the node shows each second that it
/// is there: so whoever asks can give up on one that is silent for some seconds, however long a
/// call takes.
namespace godwit::http {

/// The header of a call in which its node says who it is.
inline constexpr const char* kFromHeader = "X-Godwit-From";

/// The header with the arguments, in base64, of a call whose body are other bytes.
inline constexpr const char* kArgumentsHeader = "X-Godwit-Arguments";

/// A node, and what it asks callers for.
struct Node {
  Endpoint endpoint;
  std::string token;      ///< as of `is_token`; "": nothing
  std::string from = {};  ///< what callers say of themselves; "": nothing
};

/// Tokens stand one a line, so that an old and a new one are good at the same time while they are
/// exchanged. Whether `shown` is one of them; of none it never is.
[[nodiscard]] bool is_token(std::string_view shown, std::string_view tokens);
/// The first of them: whoever has several shows that one.
[[nodiscard]] std::string_view first_token(std::string_view tokens);

/// Failure of all calls: what the node has answered; unavailable, timed_out, cancelled;
/// permission_denied for another token, or a node that knows no such path.
class Caller {
 public:
  /// `transport` outlives this.
  Caller(Transport& transport, Node node, std::string path, Lane lane = Lane::first)
      : transport_(transport), node_(std::move(node)), path_(std::move(path)), lane_(lane) {}

  [[nodiscard]] Task<std::string> ask(const Context& context, const std::string& call,
                                      const std::string& arguments) const;
  /// The same for calls that bring bytes: `size` of them, or kUnknownSize. The outcome of a failure
  /// is
  /// unknown where the node may have got all of them.
  [[nodiscard]] Task<std::string> send(const Context& context, const std::string& call,
                                       const std::string& arguments, Body& body, Bytes size) const;
  /// For calls that answer with a body of their own, which is still on its way.
  [[nodiscard]] Task<Response> begin(const Context& context, const std::string& call,
                                     const std::string& arguments) const;
  /// From the next call on.
  void set_token(std::string token) { node_.token = std::move(token); }
  [[nodiscard]] std::string url() const { return node_.endpoint.to_string() + path_; }

 private:
  [[nodiscard]] Request request_of(const std::string& call, Body& body, Bytes size) const;
  [[nodiscard]] Task<void> check_status(const Response& answer, const std::string& call) const;

  Transport& transport_;
  Node node_;
  const std::string path_;
  const Lane lane_;
};

/// Code, message, hint and retry of an error, as they travel.
[[nodiscard]] std::string encode_error(const Error& error);
[[nodiscard]] Error decode_error(std::string_view text);

/// Whether the caller has shown one of these tokens; "": nobody has to.
[[nodiscard]] bool shows_token(const RequestHead& head, const std::string& tokens);
/// Answers what `Caller::ask` has asked, with what `work` comes to. No sign of life is sent while
/// `*is_reading` says that `work` still reads the request.
[[nodiscard]] asio::awaitable<void> answer_call(World& world, Exchange& exchange,
                                                Task<std::string> work,
                                                const bool* is_reading = nullptr);
/// Refuses a call that has not been answered yet.
[[nodiscard]] asio::awaitable<void> refuse_call(Exchange& exchange, unsigned status);
/// The same, of one that has a body of its own.
[[nodiscard]] asio::awaitable<void> refuse_call(Exchange& exchange, const Error& error);

}  // namespace godwit::http
