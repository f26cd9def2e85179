#include "peers/wire.h"
#include "support/must.h"

#include <cstdint>

namespace godwit::peers {
namespace {

template <class T>
void check_round_trip(std::string_view text) {
  const Result<T> value = decode<T>(text);
  if (!value) return;
  const std::string encoded = encode(*value);
  const Result<T> again = decode<T>(encoded);
  must(again && encode(*again) == encoded);
}

template <class... T>
void check_round_trips(std::string_view text) {
  (check_round_trip<T>(text), ...);
}

}  // namespace
}  // namespace godwit::peers

/// Decodes the input as every message between nodes. Accepted messages must survive a round trip.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::peers;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  check_round_trips<Counter, FeedAck, FeedRequest, Forwarded, GetRequest, Head, HistoryRequest,
                    KeyRequest, ListOptions, MoveReport, Newest, NodeInfo, RemoteObjectInfo,
                    ReplicaReport, ReportRequest, WriteResult, WriterRequest, catalog::FeedEntry,
                    catalog::FeedPage, primary::Heartbeat, replica::Vote, transfer::Uploaded,
                    std::vector<ListEntry>, std::vector<PushResult>, std::vector<replica::Push>>(
      text);
  (void)check_protocols(text, kProtocols);
  (void)http::decode_error(text);
  return 0;
}
