#include "node/calls/call_codec.h"

#include <fmt/format.h>

#include <utility>

#include "base/integer.h"
#include "http/calls.h"

namespace godwit::node::codec {

void add_error(Packer& packer, const Error& error) {
  add(packer, std::tuple(http::encode_error(error), std::to_underlying(error.outcome()),
                         error.where(), error.setting(), error.retry_after()));
}

bool read_error(Unpacker& packed, std::optional<Error>& error) {
  using Pause = std::optional<std::chrono::milliseconds>;
  std::tuple<std::string, std::uint8_t, Where, std::string, Pause> fields;
  if (!read(packed, fields)) return false;
  const auto& [basics, outcome, where, setting, pause] = fields;
  Error whole = http::decode_error(basics).with(Outcome{outcome}).at(where).with_setting(setting);
  error = pause ? std::move(whole).with_retry_after(*pause) : std::move(whole);
  return Outcome{outcome} <= Outcome::unknown;
}

Error malformed() {
  return {Code::corrupted, "a message between godwit processes is malformed or too large"};
}

std::string Frame::bytes() const {
  return fmt::format("{}{:08}", std::to_underlying(kind), payload.size()) + payload;
}

Task<Frame> Frame::read_from(Body& body, Bytes max_size) {
  std::string head(1 + 8, '\0');
  GODWIT_CO_CHECK(co_await read_full(body, std::as_writable_bytes(std::span(head))));
  const auto size = parse_integer<Bytes>(std::string_view(head).substr(1));
  if (!size || *size > max_size) co_return fail(malformed());
  Frame frame{Kind{head[0]}, std::string(*size, '\0')};
  GODWIT_CO_TRY(const std::size_t count,
                co_await read_full(body, std::as_writable_bytes(std::span(frame.payload))));
  if (count < *size) co_return fail(malformed());
  co_return frame;
}

}  // namespace godwit::node::codec
