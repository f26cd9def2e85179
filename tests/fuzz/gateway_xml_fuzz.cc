#include <algorithm>
#include <cstdint>

#include "gateway/protocol/checksums.h"
#include "gateway/protocol/version_xml.h"
#include "objects/lifecycle.h"
#include "store/s3/s3_xml.h"
#include "support/must.h"

/// Checks that accepted documents respect the limits, and that every key survives a round trip.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto deletions = gateway::parse_deletions(text)) {
    must(!deletions->objects.empty() &&
         std::ranges::count(deletions->objects, "", &gateway::Deletion::key) == 0);
  }
  if (const auto completion = gateway::parse_completion(text)) {
    const auto& parts = completion->parts;
    must(check_parts(parts).has_value() && parts.back().number <= gateway::kMaxPartNumber);
  }
  if (const auto checksum = gateway::parse_checksum("crc32", text))
    must(checksum->digest.size() == 4);
  const auto attributes = transfer::Attributes::decode(text);
  must(attributes.parts.empty() || attributes.parts.size() == attributes.part_count);
  must(transfer::Attributes::decode(attributes.encode()).digest == attributes.digest);
  must(gateway::parse_versioning(text) != replica::Versioning::off);
  if (const auto retention = gateway::parse_lock_configuration(text)) {
    const replica::VersioningPolicy policy{.retention = *retention};
    must(replica::VersioningPolicy::parse(policy.to_text()) == policy);
  }
  must(!gateway::parse_retention(text) || !gateway::parse_legal_hold(text));
  const auto label = replica::Label::parse(text);  // comes from the metadata in a store
  must(replica::Label::parse(label.to_text()) == label);
  if (const auto tags = objects::parse_tagging(text, objects::kMaxBucketTags)) {
    must(objects::parse_tagging(objects::tagging_document(*tags), tags->size()).value() == *tags);
  }
  if (const auto document = objects::normalize_lifecycle(text, "")) {
    const objects::Lifecycle rules = objects::Lifecycle::parse(*document).value();
    const auto expiration = rules.expiration_of({.key = "logs/a", .size = size});
    must(!expiration || (!expiration->rule_id.empty() && !rules.prefixes().empty()));
  }
  must(s3::root_name(gateway::error_document({objects::kNoSuchKey, text}, "")) == "Error");
  if (text.empty()) return 0;
  const std::string written = gateway::XmlWriter("Delete").open("Object").add("Key", text).finish();
  const auto again = gateway::parse_deletions(written);
  must(again && again->objects.front().key == text);
  return 0;
}
