#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/packing.h"
#include "http/permits.h"
#include "http/server.h"

namespace godwit::http {

/// A client's request on its way to another node: to a shard's owner, to the primary's gateway, or
/// to the node that an operator's command concerns. The envelope is an argument of a call, the
/// *link*, whose body is the request's body.
struct Envelope {
  RequestHead head;
  std::optional<Bytes> body_size = {};
  std::string route = {};  ///< packed fields that tell the receiver how to serve the request
  /// Unset for a read, and if the link carries a permit for one epoch.
  PermitTerms permit = {};

  [[nodiscard]] std::string encode() const;
  /// Returns nullopt if `text` is malformed.
  [[nodiscard]] static std::optional<Envelope> decode(std::string_view text);
};

/// Appends `headers` and the `size` of the body, which end the head of a request or a response.
[[nodiscard]] std::string finish_head(Packer& packer, const Headers& headers,
                                      std::optional<Bytes> size);
/// Reads the output of `finish_head`. Returns false if the input is malformed.
[[nodiscard]] bool read_head_end(Unpacker& packed, Headers& headers, std::optional<Bytes>& size);

/// Presents the request in an envelope to a handler as if its client were connected.
/// Use only on the thread of `link`, which must outlive this object.
class EnvelopeExchange : public Exchange {
 public:
  /// `permit` is already in force, or null for a read.
  EnvelopeExchange(Exchange& link, Envelope envelope, std::shared_ptr<WritePermit> permit = {})
      : link_(link), envelope_(std::move(envelope)), permit_(std::move(permit)) {}

  /// Takes the permit from the envelope, if there is one. The end of the body is then withheld
  /// unless the sender still waits. Call before any read. See HeldPermit for the arguments.
  void hold_permit(World& world, std::uint64_t process, HeldPermit::AskProxy ask);
  /// Checks that the sender still waits. Call for a request without a body, before its handler.
  /// Errors: those of `WritePermit::ensure`.
  [[nodiscard]] Task<void> confirm();
  [[nodiscard]] const Result<void>& confirmed() const { return confirmed_; }
  /// Reads the whole body into memory, from which later reads take it. Errors: see `read_body`.
  [[nodiscard]] Task<void> prefetch(Bytes limit);
  [[nodiscard]] const std::string& route() const { return envelope_.route; }

  [[nodiscard]] const RequestHead& head() const override { return envelope_.head; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return envelope_.body_size; }
  [[nodiscard]] std::shared_ptr<WritePermit> permit() const override { return permit_; }
  /// Does nothing, because a client's failed logins must not count against the sender.
  [[nodiscard]] Task<void> log_in(const Login& login) override;
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Task<std::string> read_body(Bytes limit) override;
  [[nodiscard]] Task<void> respond(ServerResponse response) override;

  [[nodiscard]] Task<void> begin(ServerResponse response, ResponseLength size) override {
    return link_.begin(std::move(response), size);
  }
  [[nodiscard]] Task<void> send(ByteSpan bytes) override { return link_.send(bytes); }
  [[nodiscard]] Task<void> end() override { return link_.end(); }
  [[nodiscard]] bool has_responded() const override { return link_.has_responded(); }
  [[nodiscard]] const CancelToken& stopping() const override { return link_.stopping(); }
  [[nodiscard]] const CancelToken& abandoned() const override { return link_.abandoned(); }
  bool evict_if_slow() override { return link_.evict_if_slow(); }
  void set_response_deadline(MonoTime deadline) override { link_.set_response_deadline(deadline); }
  void abort_body() override { link_.abort_body(); }

 protected:
  [[nodiscard]] Exchange& link() const { return link_; }

 private:
  [[nodiscard]] Task<std::size_t> read_and_confirm(MutableByteSpan into);

  Exchange& link_;
  const Envelope envelope_;
  std::shared_ptr<WritePermit> permit_;
  std::shared_ptr<HeldPermit> held_;  ///< `permit_`, if the envelope has brought it
  std::optional<MemoryBody> prefetched_;
  Bytes received_ = 0;
  Result<void> confirmed_;
};

}  // namespace godwit::http
