#include "http/envelope.h"

#include <utility>

#include "base/described.h"

namespace godwit::http {

std::string finish_head(Packer& packer, const Headers& headers, std::optional<Bytes> size) {
  packer.add(size ? *size + 1 : 0);
  packer.add(headers.fields().size());
  for (const auto& [name, value] : headers.fields()) pack_into(packer, name, value);
  return packer.take();
}

bool read_head_end(Unpacker& packed, Headers& headers, std::optional<Bytes>& size) {
  if (const Bytes number = packed.number(); number > 0) size = number - 1;
  for (auto left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    const std::string name = packed.text();
    headers.add(name, packed.text());
  }
  return packed.is_complete();
}

std::string Envelope::encode() const {
  Packer packer;
  pack_into(packer, route, permit.id, permit.deadline.process, permit.deadline.time,
            permit.proxy_url);
  pack_into(packer, head.method, head.target, head.peer, head.is_peer_a_proxy, head.is_secure);
  return finish_head(packer, head.headers, body_size);
}

std::optional<Envelope> Envelope::decode(std::string_view text) {
  Unpacker packed(text);
  Envelope envelope;
  PermitTerms& terms = envelope.permit;
  RequestHead& inner = envelope.head;
  const bool is_valid = unpack_from(packed, envelope.route, terms.id, terms.deadline.process,
                                    terms.deadline.time, terms.proxy_url) &&
                        unpack_from(packed, inner.method, inner.target, inner.peer,
                                    inner.is_peer_a_proxy, inner.is_secure) &&
                        read_head_end(packed, inner.headers, envelope.body_size);
  return is_valid ? std::optional(std::move(envelope)) : std::nullopt;
}

void EnvelopeExchange::hold_permit(World& world, std::uint64_t process, HeldPermit::AskProxy ask) {
  GODWIT_ASSERT(permit_ == nullptr);
  if (envelope_.permit.id == 0) return;
  held_ = std::make_shared<HeldPermit>(world, process, envelope_.permit, std::move(ask));
  permit_ = held_;
}

Task<void> EnvelopeExchange::confirm() {
  if (held_ && confirmed_) confirmed_ = co_await held_->activate();
  co_return confirmed_;
}

Task<void> EnvelopeExchange::prefetch(Bytes limit) {
  GODWIT_CO_TRY(std::string body, co_await read_body(limit));
  prefetched_.emplace(std::move(body));
  co_return Result<void>();
}

Task<void> EnvelopeExchange::log_in(const Login& /*login*/) { co_return Result<void>(); }

Task<std::size_t> EnvelopeExchange::read(MutableByteSpan into) {
  if (prefetched_) return prefetched_->read(into);
  return held_ ? read_and_confirm(into) : link_.read(into);
}

Task<std::size_t> EnvelopeExchange::read_and_confirm(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await link_.read(into));
  received_ += count;
  const bool is_complete = received_ == envelope_.body_size;
  // The end of a chunked link also shows that the sender has not given up.
  if (is_complete && !link_.body_size()) GODWIT_CO_CHECK(co_await link_.read_body(0));
  if (is_complete || count == 0) GODWIT_CO_CHECK(co_await confirm());
  co_return count;
}

Task<std::string> EnvelopeExchange::read_body(Bytes limit) {
  if (prefetched_) co_return co_await read_all(*prefetched_, limit);
  GODWIT_CO_TRY(std::string body, co_await link_.read_body(limit));
  GODWIT_CO_CHECK(co_await confirm());
  co_return body;
}

Task<void> EnvelopeExchange::respond(ServerResponse response) {
  if (!confirmed_) co_return confirmed_;  // the handler would blame the client for the body
  co_return co_await link_.respond(std::move(response));
}

}  // namespace godwit::http
