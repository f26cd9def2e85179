#include "crdt/merge.h"

#include <gtest/gtest.h>

#include <random>
#include <stdexcept>

#include "crdt/builtin_mergers.h"
#include "crdt/json_text.h"

namespace godwit {
namespace {

Version version(std::uint64_t time) { return {1, HybridTime{time}, "a"}; }

Result<MergeSide> merge(const std::string& name, const MergeSide& ours, const MergeSide& theirs) {
  return Mergers().find(name).value()({ours, theirs, ""});
}
/// Merges two bodies with the named merger. `ours` is the older version.
std::string merged(const std::string& name, const std::string& ours, const std::string& theirs) {
  return merge(name, {ours, version(1)}, {theirs, version(2)}).value().body;
}
Code refusal(const std::string& name, const std::string& ours, const std::string& theirs) {
  const auto result = merge(name, {ours, version(1)}, {theirs, version(2)});
  return result ? Code::internal : result.error().code();
}

/// Generates seeded bodies from a small set of values, so that the values often collide.
class Bodies {
 public:
  using Draw = std::string (Bodies::*)();

  explicit Bodies(std::uint64_t seed) : random_(seed) {}

  std::string json() { return object(2); }
  std::string counter() {
    std::string text = "{";
    for (const std::string name : {"p", "n"}) {
      if (below(4) == 0) continue;
      text += (text.size() > 1 ? ", \"" : "\"") + name + "\": {";
      if (below(4) != 0) text += "\"a\": " + std::to_string(below(3));
      text += "}";
    }
    return text + "}";
  }
  std::string state() {
    static const char* const states[] = {"1",
                                         "1.0",
                                         "2",
                                         "\"x\"",
                                         "null",
                                         "[2,1,1]",
                                         "[[1],{}]",
                                         "{}",
                                         "true",
                                         "{\"a\":1}",
                                         "{\"a\":[3,3]}",
                                         "{\"a\":{}}",
                                         "{\"b\":[{}]}",
                                         "[]",
                                         "1e3",
                                         "false",
                                         "{\"a\":2.5}",
                                         "{\"a\":[1,2]}",
                                         "{\"a\":\"y\"}",
                                         "{\"b\":[[2,1]]}",
                                         "-3"};
    return states[below(std::size(states))];
  }
  std::string set() {
    static const char* const elements[] = {"1",    "1.0",         "\"x\"", "null",
                                           "true", "\"\\u0078\"", "10"};
    std::string text = "[";
    for (auto count = below(5); count > 0; --count) {
      if (text.size() > 1) text += ", ";
      text += elements[below(std::size(elements))];
    }
    return text + "]";
  }
  std::string number() {
    static const char* const numbers[] = {"0",   "-0.0", "1",  "01",    "1.50", "1.5", "-1.5",
                                          " 2 ", "10\n", "-9", "9.999", "-10",  "0.05"};
    return numbers[below(std::size(numbers))];
  }

  /// Returns bodies with a few distinct versions, and the results of merging some of these bodies.
  std::vector<MergeSide> samples(const AnnotatedMerger& merger, Draw draw) {
    std::vector<MergeSide> all;
    while (all.size() < 4) {
      all.push_back({(this->*draw)(), {1, HybridTime{below(4)}, std::string(1, "ab"[below(2)])}});
    }
    for (std::size_t i = 0; i < 2; ++i) {
      all.push_back(merger({all[i], all[i + 1], ""}).value());
    }
    return all;
  }

 private:
  std::string object(int depth) {
    std::string text = "{";
    for (const char* const name : {"a", "b", "/", "~c"}) {
      if (below(2) == 0) continue;
      text += std::string(text.size() > 1 ? ", \"" : "\"") + name + "\": " + value(depth);
    }
    return text + "}";
  }
  std::string value(int depth) {
    static const char* const values[] = {"1", "2", "\"x\"", "null", "[1, 2]", "{}", "2.0"};
    const bool nested = depth > 0 && below(3) == 0;
    return nested ? object(depth - 1) : values[below(std::size(values))];
  }
  std::size_t below(std::size_t end) { return static_cast<std::size_t>(random_() % end); }

  std::mt19937_64 random_;
};

void expect_lawful(const std::string& name, Bodies::Draw draw) {
  const AnnotatedMerger merger = Mergers().find(name).value();
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const auto broken = check_annotated_merger(merger, Bodies(seed).samples(merger, draw), "");
    if (!broken) continue;
    ADD_FAILURE() << name << " is not " << to_string(broken->law) << ", seed " << seed << ": "
                  << broken->one << " or " << broken->other;
    for (const MergeSide& side : broken->on) {
      ADD_FAILURE() << side.body << " at " << side.version.to_text();
    }
    return;
  }
}

TEST(Mergers, built_in_mergers_are_commutative_associative_and_idempotent) {
  expect_lawful("json", &Bodies::json);
  expect_lawful("counter", &Bodies::counter);
  expect_lawful("join", &Bodies::state);
  expect_lawful("set", &Bodies::set);
  expect_lawful("max", &Bodies::number);
  expect_lawful("min", &Bodies::number);
}

TEST(JsonMerger, keeps_one_sided_members_and_the_newer_of_conflicting_values) {
  EXPECT_EQ(merged("json", R"({"x": 1, "deep": {"a": 1}})", R"({"x": 2, "deep": {"a": 2}})"),
            R"({"deep":{"a":2},"x":2})");
  EXPECT_EQ(merged("json", R"({"x": 1, "y": {"a": [1]}})", R"({"y": {"b": [2]}})"),
            R"({"x":1,"y":{"a":[1],"b":[2]}})");
}

TEST(JsonMerger, treats_arrays_as_atomic_and_prefers_objects_to_other_values) {
  EXPECT_EQ(merged("json", R"({"x":[1,2]})", R"({"x":[3]})"), R"({"x":[3]})");
  EXPECT_EQ(merged("json", R"({"x":1})", R"({"x":{"a":1}})"), R"({"x":{"a":1}})");
  EXPECT_EQ(merged("json", R"({"x":{}})", R"({"x":1})"), R"({"x":{}})");
}

TEST(JsonMerger, tracks_the_age_of_values_inherited_from_an_older_body) {
  const MergeSide both =
      merge("json", {R"({"x":1})", version(1)}, {R"({"y":1})", version(3)}).value();
  EXPECT_EQ(both.note, R"({")" + version(1).to_text() + R"(":[0,1]})");
  const MergeSide third{R"({"x":2})", version(2)};
  EXPECT_EQ(merge("json", both, third)->body, R"({"x":2,"y":1})");
  const MergeSide stored = as_merged({both.body, version(9)}, to_record(both));
  EXPECT_EQ(merge("json", stored, third)->body, R"({"x":2,"y":1})") << "the third write is newer";
  const MergeSide rewritten = as_merged({R"({"x":1,"y":3})", version(4)}, to_record(both));
  EXPECT_EQ(merge("json", rewritten, third)->body, R"({"x":1,"y":3})")
      << "version 4 rewrote the whole document";
}

TEST(JsonMerger, rejects_documents_whose_annotation_exceeds_the_metadata_limit) {
  std::string older = "{";
  std::string newer = "{";
  for (int i = 1000; i < 2000; ++i) {
    (i % 2 == 0 ? older : newer) += (i < 1002 ? "\"" : ",\"") + std::to_string(i) + "\":1";
  }
  EXPECT_EQ(refusal("json", older + "}", newer + "}"), Code::limit_exceeded);
}

TEST(JsonMerger, rejects_non_objects_and_excessive_nesting) {
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += "[";
  for (const std::string& body : {std::string(), std::string("{"), std::string("[]"),
                                  std::string("{\"x\":\"\xff\"}"), deep}) {
    EXPECT_EQ(refusal("json", body, "{}"), Code::invalid_argument) << body.substr(0, 40);
    EXPECT_EQ(refusal("json", "{}", body), Code::invalid_argument) << body.substr(0, 40);
  }
  for (const char* note : {"x", "1", "[1]", R"({"x":[0,1]})"}) {
    EXPECT_FALSE(merge("json", {R"({"x":1})", version(1), note}, {"{}", version(2)})) << note;
  }
  for (const char* runs : {"[0]", "[1,1]", "[0,2]", "[-1,1]", "1"}) {
    const std::string note = "{\"" + version(1).to_text() + "\":" + runs + "}";
    EXPECT_FALSE(merge("json", {R"({"x":1})", version(2), note}, {"{}", version(2)})) << note;
  }
}

TEST(CounterMerger, keeps_the_greater_count_of_each_node) {
  EXPECT_EQ(
      merged("counter", R"({"p":{"a":3,"b":1}})", R"({"p":{"a":2,"c":18446744073709551615}})"),
      R"({"p":{"a":3,"b":1,"c":18446744073709551615}})");
  EXPECT_EQ(merged("counter", R"({"p":{"a":3}})", R"({"n":{"a":2}})"),
            R"({"n":{"a":2},"p":{"a":3}})");
}

TEST(CounterMerger, rejects_negative_and_non_integer_counts) {
  for (const char* body :
       {R"({"p":{"a":-1}})", R"({"p":{"a":1.5}})", R"({"p":{"a":"1"}})",
        R"({"p":{"a":18446744073709551616}})", R"({"p":1})", R"({"q":{}})", "[]", "1"}) {
    EXPECT_EQ(refusal("counter", body, "{}"), Code::invalid_argument) << body;
  }
}

TEST(StateMerger, keeps_all_members_and_the_greater_of_shared_counts) {
  EXPECT_EQ(merged("join", R"({"p":{"a":3,"b":1}})", R"({"p":{"b":2},"n":{"a":1}})"),
            R"({"n":{"a":1},"p":{"a":3,"b":2}})");
  EXPECT_EQ(merged("join", R"({"added":{"x":["t2","t1"]}})", R"({"added":{"x":["t3","t1"]}})"),
            R"({"added":{"x":["t1","t2","t3"]}})");
  EXPECT_EQ(merged("join", "7", "{}"), "{}");
  EXPECT_EQ(refusal("join", "{}", "not JSON"), Code::invalid_argument);
}

TEST(SetMerger, is_the_sorted_union_of_scalars) {
  EXPECT_EQ(merged("set", R"(["b", 10, 1])", R"(["a", "b", true])"), R"(["a","b",1,10,true])");
  EXPECT_EQ(merged("set", "[]", "[]"), "[]");
  for (const char* body : {"{}", "[[1]]", "[{}]", "1", ""}) {
    EXPECT_EQ(refusal("set", body, "[]"), Code::invalid_argument) << body;
  }
}

TEST(DecimalMergers, compare_numbers_of_any_length_by_value) {
  const std::string huge = "1" + std::string(100, '0');
  EXPECT_EQ(merged("max", huge, huge + ".001\n"), huge + ".001");
  EXPECT_EQ(merged("min", huge, "-" + huge), "-" + huge);
  EXPECT_EQ(merged("max", "-2", "-10"), "-2");
  EXPECT_EQ(merged("min", "-0.05", "-0.5"), "-0.5");
  EXPECT_EQ(merged("max", "9", "10.10"), "10.1");
  EXPECT_EQ(merged("max", "-0", "0.00"), "0");
  for (const char* body : {"", " ", "1e3", "0x1", "1.", ".5", "--1", "1 2", "nan", "+1"}) {
    EXPECT_EQ(refusal("max", body, "1"), Code::invalid_argument) << body;
  }
}

TEST(Mergers, are_found_by_name_or_suggested) {
  Mergers mergers;
  EXPECT_EQ(mergers.names(),
            (std::vector<std::string>{"counter", "join", "json", "max", "min", "set"}));
  EXPECT_EQ(mergers.find("jsn").error().hint(), "did you mean 'json'?");
  const Merger ours = [](const MergeInput& input) { return input.ours.body; };
  EXPECT_EQ(mergers.add("json", ours).error().code(), Code::precondition_failed);
  EXPECT_EQ(mergers.add("", ours).error().code(), Code::invalid_argument);
  EXPECT_EQ(mergers.add("mine", nullptr).error().code(), Code::invalid_argument);
  ASSERT_TRUE(mergers.add("mine", ours));
  EXPECT_EQ(mergers.find("mine").value()({{"1", {}}, {"2", {}}, ""})->body, "1");
}

Result<MergeSide> called(Merger merger, const MergeInput& input) {
  return call_merger(annotated(std::move(merger)), input);
}

TEST(Mergers, exceptions_and_oversized_bodies_become_errors) {
  const MergeInput small{{"1", {}}, {"2", {}}, ""};
  const auto thrown =
      called([](auto&) -> Result<std::string> { throw std::runtime_error("no"); }, small);
  ASSERT_FALSE(thrown);
  EXPECT_EQ(thrown.error().code(), Code::invalid_argument);
  EXPECT_EQ(thrown.error().message(), "the merger threw: no");
  EXPECT_FALSE(called([](auto&) -> Result<std::string> { throw 1; }, small));

  const std::string large(kLargestMergeBody + 1, '1');
  const Merger constant = [](auto&) { return std::string(); };
  EXPECT_EQ(called(constant, {{large, {}}, {"1", {}}, ""}).error().code(), Code::limit_exceeded);
  EXPECT_EQ(called(constant, {{"1", {}}, {large, {}}, ""}).error().code(), Code::limit_exceeded);
  EXPECT_EQ(called([&](auto&) { return large + "1"; }, small).error().code(), Code::limit_exceeded);
}

std::optional<MergeLaw> law_broken_by(const Merger& merger) {
  const auto broken =
      check_merger(merger, {{"1", version(1)}, {"20", version(2)}, {"3", version(3)}}, "");
  return broken ? std::optional(broken->law) : std::nullopt;
}

TEST(CheckMerger, reports_the_law_that_a_callback_breaks) {
  EXPECT_EQ(law_broken_by([](const MergeInput& in) { return in.ours.body; }),
            MergeLaw::commutative);
  const Merger sum = [](const MergeInput& in) {
    return std::to_string(std::stoi(in.ours.body) + std::stoi(in.theirs.body));
  };
  EXPECT_EQ(law_broken_by(sum), MergeLaw::idempotent);
  const Merger lengths = [](const MergeInput& in) {
    return std::string(std::max(in.ours.body, in.theirs.body).size() == 1 ? "20" : "3");
  };
  EXPECT_TRUE(law_broken_by(lengths));
  const Merger newest = [](const MergeInput& in) {
    return in.ours.version > in.theirs.version ? in.ours.body : in.theirs.body;
  };
  EXPECT_EQ(law_broken_by(newest), std::nullopt);
}

TEST(CheckMerger, finds_violations_that_need_three_bodies) {
  // Rock, paper, scissors is commutative: each pair has the same winner in either order.
  const Merger game = [](const MergeInput& in) {
    const std::string pair = in.ours.body + in.theirs.body;
    const bool ours = pair == "rs" || pair == "sp" || pair == "pr";
    return ours ? in.ours.body : in.theirs.body;
  };
  const auto broken =
      check_merger(game, {{"r", version(1)}, {"p", version(1)}, {"s", version(1)}}, "");
  ASSERT_TRUE(broken);
  EXPECT_EQ(broken->law, MergeLaw::associative);
  EXPECT_EQ(broken->on.size(), 3U);
  EXPECT_NE(broken->one, broken->other);
}

TEST(CheckMerger, checks_the_laws_for_errors_too) {
  const Merger picky = [](const MergeInput& in) -> Result<std::string> {
    if (in.ours.body == "20") return fail(Code::invalid_argument, "not 20");
    return std::max(in.ours.body, in.theirs.body);
  };
  EXPECT_EQ(law_broken_by(picky), MergeLaw::commutative);
}

TEST(JsonMerger, merges_documents_up_to_the_bound_of_depth) {
  const auto nested = [](int depth) {
    const auto count = static_cast<std::size_t>(depth);
    return R"({"x":)" + std::string(count, '[') + std::string(count, ']') + "}";
  };
  EXPECT_EQ(merged("json", "{}", nested(kDeepestJson - 1)), nested(kDeepestJson - 1));
  EXPECT_EQ(refusal("json", "{}", nested(kDeepestJson + 1)), Code::invalid_argument);
}

}  // namespace
}  // namespace godwit
