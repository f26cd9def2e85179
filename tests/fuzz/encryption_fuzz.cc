#include <cstdint>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>

#include "base/text.h"
#include "gateway/calls/encryption_headers.h"
#include "support/must.h"

/// Parses the input as a bucket's default encryption, an envelope, encryption headers and an
/// encrypted body. Checks that no key is accepted without TLS, and that no body can be forged.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::gateway;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto stored = normalize_encryption(text, "data"))
    must(normalize_encryption(*stored, "data").has_value());
  if (const auto envelope = Envelope::parse(text))
    must(Envelope::parse(envelope->to_text()).value().sealed == envelope->sealed);
  must(transfer::decode_envelope(text).size() <= size);

  Request request;
  for (std::string_view line : split(text, '\n')) {
    const std::string name = std::string(kEncryptionHeader).append(take_until(line, ':'));
    request.headers.add(name, std::string(line));
  }
  for (const bool is_secure : {false, true}) {
    const auto parsed =
        parse_encryption_headers(request, {.is_secure = is_secure}, kEncryptionHeader);
    must(!parsed || !parsed->customer_key || (is_secure && !parsed->is_requested));
  }

  asio::io_context loop;
  const auto body = decrypt_body({}, std::make_unique<MemoryBody>(text),
                                 {.size = size + 1, .ends_with_source = true});
  asio::co_spawn(loop, read_up_to(*body, {}, 1),
                 [](const std::exception_ptr& thrown, const Result<std::string>& plain) {
                   must(!thrown && !plain);
                 });
  loop.run();
  return 0;
}
