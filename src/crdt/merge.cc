#include "crdt/merge.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/crc.h"
#include "base/suggest.h"
#include "crdt/builtin_mergers.h"

namespace godwit {
namespace {

std::string checksum_of(const std::string& body) { return std::to_string(crc32c(as_bytes(body))); }

Result<void> check_size(const std::string& body, std::string_view whose) {
  if (body.size() <= kLargestMergeBody) return {};
  return fail(Code::limit_exceeded, std::string(whose) + " has " + format_bytes(body.size()) +
                                        "; at most " + format_bytes(kLargestMergeBody) +
                                        " can be merged");
}

/// The result of a trial merge. `side` is absent if the merger failed.
struct Made {
  std::optional<MergeSide> side;
  std::string text;  // the body, or the error
  bool operator==(const Made& other) const {
    if (!side || !other.side) return side.has_value() == other.side.has_value();
    return text == other.text && side->note == other.side->note;
  }
};

/// Checks the merge laws on sample inputs.
class Trial {
 public:
  Trial(const AnnotatedMerger& merger, const std::string& content_type)
      : merger_(merger), content_type_(content_type) {}

  [[nodiscard]] std::optional<BrokenLaw> pair(const MergeSide& a, const MergeSide& b) const {
    const Made both = merged(made(a), made(b));
    const Made mirrored = merged(made(b), made(a));
    if (both != mirrored) return broken(MergeLaw::commutative, {a, b}, both, mirrored);
    if (!both.side) return std::nullopt;
    for (const MergeSide& part : {a, b}) {
      const Made again = merged(both, made(part));
      if (again != both) return broken(MergeLaw::idempotent, {a, b}, both, again);
    }
    return std::nullopt;
  }

  [[nodiscard]] std::optional<BrokenLaw> triple(const MergeSide& a, const MergeSide& b,
                                                const MergeSide& c) const {
    const Made left_first = merged(merged(made(a), made(b)), made(c));
    const Made right_first = merged(made(a), merged(made(b), made(c)));
    if (left_first == right_first) return std::nullopt;
    return broken(MergeLaw::associative, {a, b, c}, left_first, right_first);
  }

 private:
  static Made made(const MergeSide& side) { return {side, side.body}; }
  static BrokenLaw broken(MergeLaw law, std::vector<MergeSide> on, const Made& one,
                          const Made& other) {
    return {.law = law, .on = std::move(on), .one = one.text, .other = other.text};
  }
  [[nodiscard]] Made merged(const Made& ours, const Made& theirs) const {
    if (!ours.side || !theirs.side) return ours.side ? theirs : ours;
    Result<MergeSide> both = call_merger(merger_, {*ours.side, *theirs.side, content_type_});
    if (!both) return {std::nullopt, both.error().to_string()};
    return {*both, both->body};
  }

  const AnnotatedMerger& merger_;
  const std::string& content_type_;
};

}  // namespace

AnnotatedMerger joiner_of(Merger merger) {
  return [merger = std::move(merger)](const MergeInput& input) -> Result<MergeSide> {
    GODWIT_TRY(std::string body, merger(input));
    return MergeSide{.body = std::move(body),
                     .version = std::max(input.ours.version, input.theirs.version)};
  };
}

Result<MergeSide> call_merger(const AnnotatedMerger& merger, const MergeInput& input) {
  GODWIT_CHECK(check_size(input.ours.body, "our body"));
  GODWIT_CHECK(check_size(input.theirs.body, "their body"));
  // The merger may be user code, so convert its exceptions to errors.
  try {
    GODWIT_TRY(MergeSide merged, merger(input));
    GODWIT_CHECK(check_size(merged.body, "the merged body"));
    return merged;
  } catch (const std::exception& thrown) {
    return fail(Code::invalid_argument, std::string("the merger threw: ") + thrown.what());
  } catch (...) {
    return fail(Code::invalid_argument, "the merger threw an exception");
  }
}

Mergers::Mergers()
    : mergers_{{"counter", joiner_of(merge_counters)},
               {"join", joiner_of(merge_states)},
               {"json", merge_json},
               {"max", joiner_of(merge_max)},
               {"min", joiner_of(merge_min)},
               {"set", joiner_of(merge_sets)}} {}

Result<void> Mergers::add(const std::string& name, Merger merger) {
  if (name.empty() || !merger) {
    return fail(Code::invalid_argument, "a merger needs a name and a function");
  }
  if (mergers_.emplace(name, joiner_of(std::move(merger))).second) return {};
  return fail(Code::precondition_failed, "the merger '" + name + "' is already registered");
}

Result<AnnotatedMerger> Mergers::find(std::string_view name) const {
  const auto found = mergers_.find(name);
  if (found == mergers_.end()) {
    return fail(Error(Code::invalid_argument, "'" + std::string(name) + "' is not a known merger")
                    .with_hint(suggest(name, names())));
  }
  return [merger = found->second](const MergeInput& input) { return call_merger(merger, input); };
}

std::vector<std::string> Mergers::names() const {
  std::vector<std::string> names;
  names.reserve(mergers_.size());
  for (const auto& [name, merger] : mergers_) names.push_back(name);
  return names;
}

std::string_view to_string(MergeLaw law) {
  switch (law) {
    case MergeLaw::commutative: return "commutative";
    case MergeLaw::associative: return "associative";
    case MergeLaw::idempotent: return "idempotent";
  }
  std::unreachable();
}

std::optional<BrokenLaw> check_merger(const Merger& merger, const std::vector<MergeSide>& samples,
                                      const std::string& content_type) {
  return check_joiner(joiner_of(merger), samples, content_type);
}

std::optional<BrokenLaw> check_joiner(const AnnotatedMerger& merger,
                                      const std::vector<MergeSide>& samples,
                                      const std::string& content_type) {
  const Trial trial(merger, content_type);
  const std::size_t count = std::min(samples.size(), kMaxMergeSamples);
  for (std::size_t i = 0; i < count; ++i) {
    for (std::size_t j = 0; j < count; ++j) {
      if (auto broken = trial.pair(samples[i], samples[j])) return broken;
    }
  }
  for (std::size_t i = 0; i < count * count * count; ++i) {
    const MergeSide& a = samples[i / (count * count)];
    const MergeSide& b = samples[i / count % count];
    if (auto broken = trial.triple(a, b, samples[i % count])) return broken;
  }
  return std::nullopt;
}

// The format is "CHECKSUM VERSION", followed by " NOTE" if there is a note.

std::string to_record(const MergeSide& merged) {
  const std::string note = merged.note.empty() ? "" : " " + merged.note;
  return checksum_of(merged.body) + " " + merged.version.to_text() + note;
}

MergeSide as_merged(MergeSide side, std::string_view record) {
  const std::string checksum = checksum_of(side.body) + " ";
  if (!record.starts_with(checksum)) return side;
  record.remove_prefix(checksum.size());
  const std::size_t end = std::min(record.find(' '), record.size());
  auto version = Version::parse(record.substr(0, end));
  if (!version) return side;
  side.version = *std::move(version);
  side.note = record.substr(std::min(end + 1, record.size()));
  return side;
}

}  // namespace godwit
