#include <cstdint>

#include "node/calls/table.h"
#include "support/must.h"

namespace godwit::node {
namespace {

template <class T>
void check_round_trip(std::string_view message) {
  const Result<T> value = codec::decode<T>(message);
  if (!value) return;
  const Result<T> again = codec::decode<T>(codec::encode(*value));
  // Encoding an error normalizes its text, so only the second encoding is stable.
  must(again.has_value());
  const std::string encoded = codec::encode(*again);
  const Result<T> last = codec::decode<T>(encoded);
  must(last && codec::encode(*last) == encoded);
}

template <auto function>
void check_call(std::string_view message) {
  std::ignore = codec::decode_arguments<typename CallType<function>::Arguments>(message);
  if constexpr (!std::is_void_v<ValueOf<function>>) check_round_trip<ValueOf<function>>(message);
}

}  // namespace
}  // namespace godwit::node

/// Decodes the input as the arguments and as the result of every call of a library, and as the
/// other parts of a call. Accepted results must survive a round trip.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::node;
  const std::string_view message(reinterpret_cast<const char*>(data), size);
  static const auto checks =
      calls::kLibraryCalls.map([]<class R>(const R& /*row*/) { return &check_call<R::kFunction>; });
  for (const auto check : checks) check(message);
  check_round_trip<CallHeader>(message);
  check_round_trip<CallUpdate>(message);
  check_round_trip<std::optional<Error>>(message);
  return 0;
}
