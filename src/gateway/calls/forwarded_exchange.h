#pragma once

#include <memory>
#include <optional>
#include <string>

#include "gateway/calls/call.h"
#include "http/envelope.h"

/// The encoding of the responses to forwarded requests (forwarder.h). A response is a sequence
/// of frames: the head, any pieces of the body, and the details for the access log.
namespace godwit::gateway {

/// Changes with the encoding, so that other releases decline the requests.
inline constexpr std::uint64_t kForwardingFormat = 5;

/// Sends the response to a request that another gateway has forwarded as frames.
class ForwardedExchange final : public http::EnvelopeExchange {
 public:
  /// `link` is the call of the sender, and must outlive this object. `stopped` ends the transfers.
  ForwardedExchange(http::Exchange& link, http::Envelope envelope,
                    std::shared_ptr<WritePermit> permit, const CancelToken& stopped);

  /// Ends the response. Ignores errors, because nobody is left to notify.
  [[nodiscard]] asio::awaitable<void> finish(const AccessRecord& record);

  [[nodiscard]] Task<void> respond(http::ServerResponse response) override;
  [[nodiscard]] Task<void> begin(http::ServerResponse response, http::ResponseLength size) override;
  [[nodiscard]] Task<void> send(ByteSpan bytes) override;
  [[nodiscard]] Task<void> end() override;
  [[nodiscard]] bool has_responded() const override { return has_responded_; }

 private:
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
