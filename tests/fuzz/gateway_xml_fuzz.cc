#include <algorithm>
#include <cstdint>

#include "gateway/xml.h"
#include "store/s3/s3_xml.h"
#include "support/must.h"

/// Checks that accepted documents respect the limits, and that every key survives a round trip.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto deletions = gateway::parse_deletions(text)) {
    must(!deletions->keys.empty() && std::ranges::count(deletions->keys, "") == 0);
  }
  if (const auto parts = gateway::parse_completion(text)) {
    must(check_parts(*parts).has_value() && parts->back().number <= gateway::kMaxPartNumber);
  }
  must(s3::root_name(gateway::error_document({objects::kNoSuchKey, text}, "")) == "Error");
  if (text.empty()) return 0;
  const std::string written = gateway::XmlWriter("Delete").open("Object").add("Key", text).finish();
  const auto again = gateway::parse_deletions(written);
  must(again && again->keys.front() == text);
  return 0;
}
