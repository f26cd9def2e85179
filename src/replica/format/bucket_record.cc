#include "replica/format/bucket_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "base/integer.h"
#include "base/packing.h"
#include "base/text.h"
#include "replica/format/key_kind.h"

namespace godwit::replica {

std::string bucket_key(std::string_view name) {
  return concatenated({kSystemKeys, kBucketFolder, "/", name});
}

std::string new_bucket_record(std::uint32_t epoch, HybridTime time, const std::string& pointer) {
  const auto created = std::chrono::floor<std::chrono::seconds>(time.wall().time_since_epoch());
  std::map<std::string, std::string> fields{
      {"created", std::to_string(created.count())},
      {kIncarnationField, fmt::format("{}-{:x}", epoch, time.value)}};
  if (!pointer.empty()) fields[kPointerField] = pointer;
  Packer packer;
  packer.add(fields);
  return packer.take();
}

std::string incarnation_in(std::string_view record) {
  return Unpacker(record).pairs()[kIncarnationField];
}

bool has_settings(std::string_view record) {
  Unpacker unpacker(record);
  std::map<std::string, std::string> fields = unpacker.pairs();
  if (!unpacker.is_complete()) return true;
  // godwit itself writes these fields.
  for (const char* const own : {"created", kIncarnationField, "has_public_objects", "tag_changes",
                                "import", "import_losses", "import_accepted"})
    fields.erase(own);
  // A limit of 0 is no limit.
  return std::ranges::any_of(fields, [](const auto& field) { return field.second != "0"; });
}

std::unexpected<Error> bucket_is_gone(Code code) {
  return fail(Error(code, "the bucket has been deleted").with(Reason::bucket_deleted));
}

std::unexpected<Error> bucket_has_settings() {
  return fail(Error(Code::precondition_failed,
                    "deleting a bucket with versioning, a policy or another setting needs the "
                    "rights read, write, delete and list")
                  .with(Reason::bucket_has_settings));
}

}  // namespace godwit::replica
