#include "peers/wire.h"

#include <fmt/format.h>

namespace godwit {

void Packed<std::optional<Error>>::add(Packer& packer, const std::optional<Error>& error) {
  pack_into(packer, error.has_value());
  if (error) pack_into(packer, http::encode_error(*error), error->outcome());
}

bool Packed<std::optional<Error>>::read(Unpacker& packed, std::optional<Error>& error) {
  if (packed.number() == 0) return true;
  std::string text;
  Outcome outcome{};
  if (!unpack_from(packed, text, outcome)) return false;
  error = http::decode_error(text).with(outcome);
  return true;
}

void Packed<std::shared_ptr<const replica::PushedObject>>::add(Packer& packer,
                                                               const Pointer& object) {
  pack_into(packer, object != nullptr);
  if (object) pack_into(packer, *object);
}

bool Packed<std::shared_ptr<const replica::PushedObject>>::read(Unpacker& packed, Pointer& object) {
  if (packed.number() == 0) return true;
  const auto decoded = std::make_shared<replica::PushedObject>();
  object = decoded;
  return unpack_from(packed, *decoded);
}

namespace peers {

std::string describe_difference(const Settings& here, const Settings& there) {
  std::vector<std::string> differences;
  for (const auto& [name, value] : here) {
    const auto other = there.find(name);
    if (other == there.end() || other->second == value) continue;
    differences.push_back(
        fmt::format("{} is '{}' here, and '{}' there", name, value, other->second));
  }
  return fmt::to_string(fmt::join(differences, "; "));
}

Result<ReplicaReport> decode_report(std::string_view text) {
  if (Unpacker(text).number() == kProtocol) return decode<ReplicaReport>(text);
  return fail(Error(Code::unsupported, "the node uses a different protocol version")
                  .with_hint("run the same release of godwit on all nodes"));
}

}  // namespace peers
}  // namespace godwit
