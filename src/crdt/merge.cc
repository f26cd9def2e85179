#include "crdt/merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "base/crc.h"
#include "base/suggest.h"
#include "crdt/builtin_mergers.h"

namespace godwit {
namespace {

std::string checksum_of(const std::string& body) { return fmt::to_string(crc32c(as_bytes(body))); }

Result<void> check_size(const std::string& body, std::string_view description) {
  if (body.size() <= kLargestMergeBody) return {};
  return fail(Code::limit_exceeded,
              fmt::format("{} has {}; at most {} can be merged", description,
                          format_bytes(body.size()), format_bytes(kLargestMergeBody)));
}

/// The result of a trial merge. `side` is absent if the merger failed.
struct TrialResult {
  std::optional<MergeSide> side;
  std::string text;  // the body, or the error
  bool operator==(const TrialResult& other) const {
    if (!side || !other.side) return side.has_value() == other.side.has_value();
    return text == other.text && side->note == other.side->note;
  }
};

/// Checks the merge laws on sample inputs.
class LawChecker {
 public:
  LawChecker(const AnnotatedMerger& merger, const std::string& content_type)
      : merger_(merger), content_type_(content_type) {}

  [[nodiscard]] std::optional<BrokenLaw> check_pair(const MergeSide& a, const MergeSide& b) const {
    const TrialResult both = merged(as_result(a), as_result(b));
    const TrialResult mirrored = merged(as_result(b), as_result(a));
    if (both != mirrored) return broken(MergeLaw::commutative, {a, b}, both, mirrored);
    if (!both.side) return std::nullopt;
    for (const MergeSide& part : {a, b}) {
      const TrialResult again = merged(both, as_result(part));
      if (again != both) return broken(MergeLaw::idempotent, {a, b}, both, again);
    }
    return std::nullopt;
  }

  [[nodiscard]] std::optional<BrokenLaw> check_triple(const MergeSide& a, const MergeSide& b,
                                                      const MergeSide& c) const {
    const TrialResult left_first = merged(merged(as_result(a), as_result(b)), as_result(c));
    const TrialResult right_first = merged(as_result(a), merged(as_result(b), as_result(c)));
    if (left_first == right_first) return std::nullopt;
    return broken(MergeLaw::associative, {a, b, c}, left_first, right_first);
  }

 private:
  static TrialResult as_result(const MergeSide& side) { return {side, side.body}; }
  static BrokenLaw broken(MergeLaw law, std::vector<MergeSide> on, const TrialResult& one,
                          const TrialResult& other) {
    return {.law = law, .on = std::move(on), .one = one.text, .other = other.text};
  }
  [[nodiscard]] TrialResult merged(const TrialResult& ours, const TrialResult& theirs) const {
    if (!ours.side || !theirs.side) return ours.side ? theirs : ours;
    Result<MergeSide> both = call_merger(merger_, {*ours.side, *theirs.side, content_type_});
    if (!both) return {std::nullopt, both.error().to_string()};
    return {*both, both->body};
  }

  const AnnotatedMerger& merger_;
  const std::string& content_type_;
};

}  // namespace

AnnotatedMerger annotated(Merger merger) {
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
    : mergers_{{"counter", annotated(merge_counters)},
               {"join", annotated(merge_states)},
               {"json", merge_json},
               {"max", annotated(merge_max)},
               {"min", annotated(merge_min)},
               {"set", annotated(merge_sets)}} {}

Result<void> Mergers::add(const std::string& name, Merger merger) {
  if (name.empty() || !merger) {
    return fail(Code::invalid_argument, "a merger needs a name and a function");
  }
  if (mergers_.emplace(name, annotated(std::move(merger))).second) return {};
  return fail(Code::precondition_failed,
              fmt::format("the merger '{}' is already registered", name));
}

Result<AnnotatedMerger> Mergers::find(std::string_view name) const {
  const auto found = mergers_.find(name);
  if (found == mergers_.end()) {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a known merger", name))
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
  return check_annotated_merger(annotated(merger), samples, content_type);
}

std::optional<BrokenLaw> check_annotated_merger(const AnnotatedMerger& merger,
                                                const std::vector<MergeSide>& samples,
                                                const std::string& content_type) {
  const LawChecker checker(merger, content_type);
  const std::size_t count = std::min(samples.size(), kMaxMergeSamples);
  for (std::size_t i = 0; i < count; ++i) {
    for (std::size_t j = 0; j < count; ++j) {
      if (auto broken = checker.check_pair(samples[i], samples[j])) return broken;
    }
  }
  for (std::size_t i = 0; i < count * count * count; ++i) {
    const MergeSide& a = samples[i / (count * count)];
    const MergeSide& b = samples[i / count % count];
    if (auto broken = checker.check_triple(a, b, samples[i % count])) return broken;
  }
  return std::nullopt;
}

// The format is "CHECKSUM VERSION", followed by " NOTE" if there is a note.

std::string to_record(const MergeSide& merged) {
  return fmt::format("{} {}{}{}", checksum_of(merged.body), merged.version.to_text(),
                     merged.note.empty() ? "" : " ", merged.note);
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
