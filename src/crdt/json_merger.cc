#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "crdt/builtin_mergers.h"
#include "crdt/json_text.h"

namespace godwit {
namespace {

using Json = nlohmann::json;
using Pointer = Json::json_pointer;
/// For each value that a merge took from an older write: that write's version, by JSON pointer.
using ValueVersions = std::map<std::string, Version>;

/// Calls `visit` with the JSON pointer of each non-object value, in document order.
template <class Visit>
void for_each_value(const Json& object, const Pointer& pointer, Visit& visit) {
  for (const auto& [name, value] : object.items()) {
    if (value.is_object()) {
      for_each_value(value, pointer / name, visit);
    } else {
      visit((pointer / name).to_string());
    }
  }
}

std::string to_note(const Json& members, const ValueVersions& older) {
  std::map<std::string, std::vector<std::size_t>> runs;
  std::size_t number = 0;
  const auto add = [&](const std::string& pointer) {
    const std::size_t index = number++;
    const auto found = older.find(pointer);
    if (found == older.end()) return;
    std::vector<std::size_t>& run = runs[found->second.to_text()];
    const bool extends_run = !run.empty() && *(run.end() - 2) + run.back() == index;
    if (extends_run) {
      ++run.back();
    } else {
      run.insert(run.end(), {index, 1});
    }
  };
  for_each_value(members, Pointer(), add);
  return runs.empty() ? "" : Json(runs).dump();
}

/// Parses the value versions in MergeSide::note. Throws if malformed; `call_merger` catches that.
Result<ValueVersions> read_note(const Json& members, const std::string& note) {
  ValueVersions versions;
  if (note.empty()) return versions;
  std::vector<std::string> pointers;
  const auto add = [&pointers](std::string pointer) { pointers.push_back(std::move(pointer)); };
  for_each_value(members, Pointer(), add);
  const Json ages = Json::parse(note);
  for (const auto& [text, runs] : ages.items()) {
    GODWIT_TRY(const Version version, Version::parse(text));
    const auto numbers = runs.get<std::vector<std::size_t>>();
    for (std::size_t i = 0; i < numbers.size(); i += 2) {
      for (std::size_t n = 0; n < numbers.at(i + 1); ++n) {
        versions.emplace(pointers.at(numbers[i] + n), version);
      }
    }
  }
  return versions;
}

/// One input of a merge: a JSON object and the version of each of its values.
class Document {
 public:
  [[nodiscard]] static Result<Document> read(const MergeSide& side);

  [[nodiscard]] const Json& members() const { return members_; }
  [[nodiscard]] const Version& version() const { return version_; }
  [[nodiscard]] const Version& version_at(const Pointer& pointer) const {
    const auto found = value_versions_.find(pointer.to_string());
    return found == value_versions_.end() ? version_ : found->second;
  }

 private:
  explicit Document(Version version) : version_(std::move(version)) {}

  Json members_;
  Version version_;
  ValueVersions value_versions_;
};

Result<Document> Document::read(const MergeSide& side) {
  Document document(side.version);
  GODWIT_TRY(document.members_, parse_json(side.body));
  if (!document.members_.is_object()) return fail(Code::invalid_argument, "not a JSON object");
  GODWIT_TRY(document.value_versions_, read_note(document.members_, side.note));
  return document;
}

/// Merges two documents and records the values that are older than the newer document.
class DocumentMerge {
 public:
  DocumentMerge(const Document& ours, const Document& theirs)
      : ours_(ours), theirs_(theirs), newest_(std::max(ours.version(), theirs.version())) {}

  [[nodiscard]] MergeSide run() {
    const Json merged = merge_objects(ours_.members(), theirs_.members(), Pointer());
    return {.body = merged.dump(), .version = newest_, .note = to_note(merged, older_)};
  }

 private:
  Json merge_objects(const Json& ours, const Json& theirs, const Pointer& pointer) {
    Json merged = Json::object();
    for (const auto& [name, value] : ours.items()) {
      const auto other = theirs.find(name);
      merged[name] = other == theirs.end() ? take(ours_, value, pointer / name)
                                           : merge_values(value, *other, pointer / name);
    }
    for (const auto& [name, value] : theirs.items()) {
      if (!ours.contains(name)) merged[name] = take(theirs_, value, pointer / name);
    }
    return merged;
  }

  Json merge_values(const Json& ours, const Json& theirs, const Pointer& pointer) {
    if (ours.is_object() && theirs.is_object()) return merge_objects(ours, theirs, pointer);
    if (ours.is_object()) return take(ours_, ours, pointer);
    if (theirs.is_object()) return take(theirs_, theirs, pointer);
    const bool ours_wins = std::pair(ours_.version_at(pointer), ours.dump()) >=
                           std::pair(theirs_.version_at(pointer), theirs.dump());
    return ours_wins ? take(ours_, ours, pointer) : take(theirs_, theirs, pointer);
  }

  /// Returns `value` unchanged. Adds its fields to `older_` if they predate the newer document.
  Json take(const Document& side, const Json& value, const Pointer& pointer) {
    if (value.is_object()) {
      for (const auto& [name, member] : value.items()) (void)take(side, member, pointer / name);
      return value;
    }
    const Version& version = side.version_at(pointer);
    if (version < newest_) older_.emplace(pointer.to_string(), version);
    return value;
  }

  const Document& ours_;
  const Document& theirs_;
  Version newest_;
  ValueVersions older_;
};

}  // namespace

Result<MergeSide> merge_json(const MergeInput& input) {
  GODWIT_TRY(const Document ours, Document::read(input.ours));
  GODWIT_TRY(const Document theirs, Document::read(input.theirs));
  MergeSide merged = DocumentMerge(ours, theirs).run();
  if (merged.note.size() <= kMaxNoteSize) return merged;
  return fail(Code::limit_exceeded, "too many values occur in only one of the documents");
}

}  // namespace godwit
