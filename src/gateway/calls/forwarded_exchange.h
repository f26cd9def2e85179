#pragma once

#include <memory>
#include <optional>
#include <string>

#include "gateway/calls/call.h"

/// The encoding of forwarded requests and their responses (forwarder.h). A response is a sequence
/// of frames: the head, any pieces of the body, and the details for the access log.
namespace godwit::gateway {

/// Changes with the encoding, so that other releases decline the requests.
inline constexpr std::uint64_t kForwardingFormat = 3;

/// A request as the sender has received it.
struct ForwardedHead {
  std::string view;  ///< see `view_of`
  std::string request_id;
  http::RequestHead head;
  std::optional<Bytes> body_size;

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static std::optional<ForwardedHead> decode(std::string_view text);
};

/// Presents a forwarded request to the receiver's operations as if its client were connected.
class ForwardedExchange final : public http::Exchange {
 public:
  /// `link` is the call of the sender, and must outlive this object. `stopped` ends the transfers.
  ForwardedExchange(http::Exchange& link, ForwardedHead request, const CancelToken& stopped);

  [[nodiscard]] const ForwardedHead& request() const { return request_; }
  /// Ends the response. Ignores errors, because nobody is left to notify.
  [[nodiscard]] asio::awaitable<void> finish(const AccessRecord& record);

  [[nodiscard]] const http::RequestHead& head() const override { return request_.head; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return request_.body_size; }
  [[nodiscard]] Task<void> log_in(const http::Login& /*login*/) override {
    co_return Result<void>();
  }
  bool evict_if_slow() override { return link_.evict_if_slow(); }
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override { return link_.read(into); }
  [[nodiscard]] Task<std::string> read_body(Bytes limit) override { return link_.read_body(limit); }
  [[nodiscard]] Task<void> respond(http::ServerResponse response) override;
  [[nodiscard]] Task<void> begin(http::ServerResponse response, http::ResponseLength size) override;
  [[nodiscard]] Task<void> send(ByteSpan bytes) override;
  [[nodiscard]] Task<void> end() override;
  [[nodiscard]] bool has_responded() const override { return has_responded_; }
  [[nodiscard]] const CancelToken& stopping() const override { return link_.stopping(); }
  [[nodiscard]] const CancelToken& abandoned() const override { return link_.abandoned(); }
  void set_response_deadline(MonoTime deadline) override { link_.set_response_deadline(deadline); }
  void abort_body() override { link_.abort_body(); }

 private:
  http::Exchange& link_;
  const ForwardedHead request_;
  const CancelToken stopped_;
  const CancelRegistration on_stop_;
  std::string unsent_;  ///< frames
  bool has_responded_ = false;
  bool is_complete_ = false;
};

/// Sends the response in `frames` to the client of `call`, and completes `call.record`.
/// Errors: those of `frames`; corrupted; cancelled if the client has disconnected; throttled if
/// too many downloads are in progress.
[[nodiscard]] Task<void> relay_response(const Call& call, Body& frames);

}  // namespace godwit::gateway
