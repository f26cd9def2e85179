#include <cstdint>

#include "mesh/remote_store.h"
#include "primary/nodes/wire.h"
#include "support/must.h"

namespace godwit::log {
namespace {

template <class T>
void check_round_trip(std::string_view message) {
  const Result<T> value = codec::decode<T>(message);
  if (!value) return;
  // Encoding an error normalizes its text, so the size can change once.
  const Result<T> again = codec::decode<T>(codec::encode(*value));
  must(again.has_value());
  const std::string encoded = codec::encode(*again);
  const Result<T> last = codec::decode<T>(encoded);
  // A generated message may reorder its maps, so only the sizes must be equal.
  must(last && codec::encode(*last).size() == encoded.size());
}

template <class... T>
void check_round_trips(std::string_view message) {
  (check_round_trip<T>(message), ...);
}

}  // namespace
}  // namespace godwit::log

/// Decodes the input as each message between nodes. Accepted messages must survive a round trip.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::log;
  const std::string_view message(reinterpret_cast<const char*>(data), size);
  check_round_trips<Reply<Heartbeat>, LogState, Join, RowPage, PageDifferences, Append, Staging,
                    BodyQuery, Forwarded<InstallQuery>, Forwarded<WriteCall>, Forwarded<ReadCall>,
                    Forwarded<ListCall>, ListPage>(message);
  check_round_trips<mesh::News, mesh::ChangeQuery, mesh::ChangePage, mesh::Vote, mesh::Push>(
      message);
  std::ignore = http::check_protocols(message, kProtocols);
  std::ignore = http::decode_error(message);
  return 0;
}
