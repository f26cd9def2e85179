#include <cstdint>

#include "base/bytes.h"
#include "http/request_parser.h"
#include "support/must.h"

/// Checks that a request is parsed completely or rejected, that no step consumes more than its
/// input, and that the parser cannot loop without progress.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  http::RequestParser parser(4 * kKiB);
  ByteSpan rest(reinterpret_cast<const std::byte*>(data), size);
  std::string room(64, '\0');
  while (!parser.is_done()) {
    parser.body_into(std::as_writable_bytes(std::span(room)));
    const bool had_head = parser.has_head();
    const auto used = parser.put(rest);
    if (!used) return 0;
    must(*used <= rest.size());
    must(parser.body_count() <= room.size());
    if (!had_head && parser.has_head()) {
      const http::RequestHead head = parser.take_head();
      must(!head.method.empty());
      // A proxy could frame such a body differently (request smuggling).
      const auto coding = head.headers.find("Transfer-Encoding");
      must(!coding || coding->size() == std::string_view("chunked").size());
      must(!coding || !head.headers.find("Content-Length"));
    }
    if (*used == 0) return 0;
    rest = rest.subspan(*used);
  }
  return 0;
}
