#include <cstdint>

#include "base/checksum.h"
#include "config/config.h"
#include "daemon/common/request.h"
#include "daemon/service/forwarding.h"
#include "peers/tunnel.h"
#include "support/must.h"

/// Matches a request target against every route. An accepted body must have the fields of the
/// route. The first input line is the target, and the rest is the body.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit::daemon;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const std::size_t line = std::min(text.find('\n'), text.size());
  const std::string body = text.substr(std::min(line + 1, text.size()));
  (void)godwit::peers::Tunnelled::decode(godwit::to_base64(godwit::as_bytes(text)));
  (void)is_loopback_host(text);
  (void)godwit::config::parse_listen(text);
  const godwit::WallTime now(std::chrono::days(20'000));
  const auto time = parse_past_time(text, now);
  must(!time || *time <= now);
  const auto asked = parse_target(text.substr(0, line));
  for (const Route& route : routes()) {
    const auto fields = parse_fields(body, route.fields);
    if (fields) {
      must(fields->is_object());
      must(fields->size() <= route.fields.size());
    }
    if (!asked) continue;
    (void)check_query(asked->query, route.query);
    const auto names = match(route.path, asked->path);
    if (!names || !*names) continue;
    for (const auto& [name, value] : **names) must(!name.empty());
  }
  return 0;
}
