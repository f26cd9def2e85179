#include "objects/records/import_state.h"

#include <fmt/format.h>

#include "base/integer.h"
#include "base/text.h"
#include "replica/format/bucket_record.h"

namespace godwit::objects {
namespace {

/// Holds `kImportDone`, or the ID of the request for another import.
constexpr const char* kImportField = "import";
constexpr std::string_view kImportDone = "done";
constexpr const char* kLossesField = "import_losses";
constexpr const char* kAcceptedField = "import_accepted";
constexpr const char* kVersionsStartField = "import_versions";  ///< a HybridTime
constexpr const char* kSourceField = "import_source";           ///< the name of a store

std::string import_field(const Fields& fields, const char* name) {
  const auto found = fields.find(name);
  return found == fields.end() ? "" : found->second;
}

/// Returns `losses` without the counts, which grow with every write to the bucket.
std::string kinds_of_losses(std::string losses) {
  std::erase_if(losses, [](char c) { return c >= '0' && c <= '9'; });
  return losses;
}

}  // namespace

bool has_import(const Fields& fields) { return fields.contains(kImportField); }

bool lacks_import(const Fields& fields) {
  return !has_import(fields) && import_field(fields, replica::kIncarnationField).empty();
}

bool wants_import(const Fields& fields) {
  return has_import(fields) ? fields.at(kImportField) != kImportDone : lacks_import(fields);
}

void request_import(Fields& fields, const std::string& request_id) {
  if (has_import(fields)) fields[kImportField] = "request " + request_id;
}

void begin_version_import(Fields& fields, const std::string& store, WallTime now) {
  fields.try_emplace(kSourceField, store);
  fields.try_emplace(kVersionsStartField, std::to_string(HybridTime::at(now).value));
}

std::optional<std::string> unfinished_import_source(const Fields& fields) {
  if (has_import(fields) || !fields.contains(kSourceField)) return std::nullopt;
  return fields.at(kSourceField);
}

std::optional<WallTime> version_import_start(const Fields& fields) {
  const auto start = parse_integer<std::uint64_t>(import_field(fields, kVersionsStartField));
  return start ? std::optional(HybridTime{*start}.wall()) : std::nullopt;
}

void finish_import(Fields& fields, const Fields& before,
                   const std::vector<std::string>& not_imported) {
  if (import_field(fields, kImportField) == import_field(before, kImportField))
    fields[kImportField] = kImportDone;
  const std::string losses = fmt::to_string(fmt::join(not_imported, "\n"));
  if (kinds_of_losses(losses) != kinds_of_losses(import_field(fields, kLossesField)))
    fields.erase(kAcceptedField);
  fields.erase(kLossesField);
  if (!losses.empty()) fields[kLossesField] = losses;
}

std::vector<std::string> not_imported_of(const Fields& fields) {
  const std::string text = import_field(fields, kLossesField);
  const std::vector<std::string_view> lines = split(text, '\n');
  return {lines.begin(), lines.end()};
}

bool has_unaccepted_losses(const Fields& fields) {
  return fields.contains(kLossesField) && !fields.contains(kAcceptedField);
}

void accept_losses(Fields& fields) {
  if (fields.contains(kLossesField)) fields[kAcceptedField] = "yes";
}

}  // namespace godwit::objects
