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
/// The versions of the values that are older than their document, by JSON pointer.
using Stamps = std::map<std::string, Version>;

/// Calls `see` with the JSON pointer of each non-object value, in document order.
template <class See>
void each_value(const Json& object, const Pointer& place, See& see) {
  for (const auto& [name, value] : object.items()) {
    if (value.is_object()) {
      each_value(value, place / name, see);
    } else {
      see((place / name).to_string());
    }
  }
}

std::string to_note(const Json& members, const Stamps& older) {
  std::map<std::string, std::vector<std::size_t>> runs;
  std::size_t number = 0;
  const auto add = [&](const std::string& place) {
    const std::size_t at = number++;
    const auto found = older.find(place);
    if (found == older.end()) return;
    std::vector<std::size_t>& run = runs[found->second.to_text()];
    const bool goes_on = !run.empty() && *(run.end() - 2) + run.back() == at;
    if (goes_on) {
      ++run.back();
    } else {
      run.insert(run.end(), {at, 1});
    }
  };
  each_value(members, Pointer(), add);
  return runs.empty() ? "" : Json(runs).dump();
}

/// Parses a merge note. Throws if the note is malformed, which `call_merger` turns into an error.
Result<Stamps> read_note(const Json& members, const std::string& note) {
  Stamps stamps;
  if (note.empty()) return stamps;
  std::vector<std::string> places;
  const auto add = [&places](std::string place) { places.push_back(std::move(place)); };
  each_value(members, Pointer(), add);
  const Json ages = Json::parse(note);
  for (const auto& [text, runs] : ages.items()) {
    GODWIT_TRY(const Version version, Version::parse(text));
    const auto numbers = runs.get<std::vector<std::size_t>>();
    for (std::size_t i = 0; i < numbers.size(); i += 2) {
      for (std::size_t n = 0; n < numbers.at(i + 1); ++n) {
        stamps.emplace(places.at(numbers[i] + n), version);
      }
    }
  }
  return stamps;
}

/// One input of a merge: a JSON object and the version of each of its values.
class Document {
 public:
  [[nodiscard]] static Result<Document> read(const MergeSide& side);

  [[nodiscard]] const Json& members() const { return members_; }
  [[nodiscard]] const Version& version() const { return version_; }
  [[nodiscard]] const Version& version_at(const Pointer& place) const {
    const auto found = stamps_.find(place.to_string());
    return found == stamps_.end() ? version_ : found->second;
  }

 private:
  explicit Document(Version version) : version_(std::move(version)) {}

  Json members_;
  Version version_;
  Stamps stamps_;
};

Result<Document> Document::read(const MergeSide& side) {
  Document document(side.version);
  GODWIT_TRY(document.members_, parse_json(side.body));
  if (!document.members_.is_object()) return fail(Code::invalid_argument, "not a JSON object");
  GODWIT_TRY(document.stamps_, read_note(document.members_, side.note));
  return document;
}

/// Merges two documents and records the values that are older than the newer document.
class Join {
 public:
  Join(const Document& ours, const Document& theirs)
      : ours_(ours), theirs_(theirs), newest_(std::max(ours.version(), theirs.version())) {}

  [[nodiscard]] MergeSide run() {
    const Json merged = objects(ours_.members(), theirs_.members(), Pointer());
    return {.body = merged.dump(), .version = newest_, .note = to_note(merged, older_)};
  }

 private:
  Json objects(const Json& ours, const Json& theirs, const Pointer& place) {
    Json merged = Json::object();
    for (const auto& [name, value] : ours.items()) {
      const auto other = theirs.find(name);
      merged[name] = other == theirs.end() ? taken(ours_, value, place / name)
                                           : values(value, *other, place / name);
    }
    for (const auto& [name, value] : theirs.items()) {
      if (!ours.contains(name)) merged[name] = taken(theirs_, value, place / name);
    }
    return merged;
  }

  Json values(const Json& ours, const Json& theirs, const Pointer& place) {
    if (ours.is_object() && theirs.is_object()) return objects(ours, theirs, place);
    if (ours.is_object()) return taken(ours_, ours, place);
    if (theirs.is_object()) return taken(theirs_, theirs, place);
    const bool ours_wins = std::pair(ours_.version_at(place), ours.dump()) >=
                           std::pair(theirs_.version_at(place), theirs.dump());
    return ours_wins ? taken(ours_, ours, place) : taken(theirs_, theirs, place);
  }

  /// Returns `value` unchanged, and records its version in `older_` if needed.
  Json taken(const Document& side, const Json& value, const Pointer& place) {
    if (value.is_object()) {
      for (const auto& [name, member] : value.items()) (void)taken(side, member, place / name);
      return value;
    }
    const Version& version = side.version_at(place);
    if (version < newest_) older_.emplace(place.to_string(), version);
    return value;
  }

  const Document& ours_;
  const Document& theirs_;
  Version newest_;
  Stamps older_;
};

}  // namespace

Result<MergeSide> merge_json(const MergeInput& input) {
  GODWIT_TRY(const Document ours, Document::read(input.ours));
  GODWIT_TRY(const Document theirs, Document::read(input.theirs));
  MergeSide merged = Join(ours, theirs).run();
  if (merged.note.size() <= kMaxNoteSize) return merged;
  return fail(Code::limit_exceeded, "too many values occur in only one of the documents");
}

}  // namespace godwit
