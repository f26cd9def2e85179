#include "godwit/crdt.h"

#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <random>

#include "crdt/builtin_mergers.h"

namespace godwit::crdt {
namespace {

Value any_value(std::mt19937& random) {
  const std::array<Value, 7> values{
      1, 1.0, "1", "a \"b\"\n", false, Value(), Value::from_json("[3,1,1]").value()};
  return values.at(random() % values.size());
}

/// Applies random changes to three copies, and checks the laws of `merge` after each change.
template <State T, class Change>
void check_laws(Change change) {
  const auto merged = [](T one, const T& other) {
    one.merge(other);
    return one;
  };
  std::mt19937 random(1);
  std::array<T, 3> copies;
  const auto& [a, b, c] = copies;
  for (int step = 0; step < 60; ++step) {
    const std::size_t writer = random() % 3;
    ASSERT_TRUE(change(copies.at(writer), "w" + std::to_string(writer), random));
    if (random() % 3 == 0) copies.at(writer).merge(copies.at(random() % 3));
    ASSERT_EQ(merged(a, b), merged(b, a));
    ASSERT_EQ(merged(merged(a, b), a), merged(a, b));
    ASSERT_EQ(merged(merged(a, b), c), merged(a, merged(b, c)));
    const auto joined = merge_states({.ours = {a.to_json()}, .theirs = {b.to_json()}});
    ASSERT_EQ(T::from_json(joined.value()).value(), merged(a, b)) << *joined;
  }
}

// Elements: B11
TEST(Crdt, every_type_converges_and_merges_as_the_engine_does) {
  using Id = const std::string&;
  const auto number = [](std::mt19937& random) {
    const int whole = static_cast<int>(random() % 40) - 20;
    return random() % 2 == 0 ? Value(whole) : Value(whole / 2.0);
  };
  check_laws<GCounter>(
      [](auto& state, Id id, auto& random) { return state.increment(id, random()); });
  check_laws<PNCounter>([](auto& state, Id id, auto& random) {
    return random() % 2 == 0 ? state.increment(id) : state.decrement(id, 2);
  });
  check_laws<Max>([&](auto& state, Id, auto& random) { return state.set(number(random)); });
  check_laws<Min>([&](auto& state, Id, auto& random) { return state.set(number(random)); });
  check_laws<GSet>([](auto& state, Id, auto& random) { return state.add(any_value(random)); });
  check_laws<ORSet>([](auto& state, Id, auto& random) {
    state.remove(any_value(random));
    return state.add(any_value(random));
  });
  check_laws<LWWRegister>([](auto& state, Id id, auto& random) {
    return state.set(any_value(random), id, WallTime(Duration(random() % 12)));
  });
  check_laws<MVRegister>(
      [](auto& state, Id, auto& random) { return state.set(any_value(random)); });
}

TEST(Crdt, concurrent_updates_have_their_documented_results) {
  ORSet here;
  here.add("x").value();
  ORSet there = here;
  here.remove("x");
  EXPECT_FALSE(here.contains("x"));
  there.add("x").value();
  here.merge(there);
  EXPECT_EQ(here.value(), std::vector<Value>{"x"});

  MVRegister one;
  MVRegister other;
  one.set("a").value();
  other.set("b").value();
  one.merge(other);
  EXPECT_EQ(one.value(), (std::vector<Value>{"a", "b"}));
  one.set("c").value();
  other.merge(one);
  EXPECT_EQ(other.value(), std::vector<Value>{"c"});

  LWWRegister latest;
  latest.set(Value::from_json("[3, 1, 1]").value(), "a node").value();
  latest.set("old", "z", WallTime(std::chrono::hours(1))).value();
  EXPECT_EQ(latest.value().json(), "[3,1,1]");

  Min smallest;
  for (const Value& number : {Value(3), Value(-4), Value(2.5)}) smallest.set(number).value();
  EXPECT_EQ(smallest.value().as_integer(), -4);
}

TEST(Crdt, invalid_values_and_states_are_refused) {
  GCounter counter;
  EXPECT_FALSE(counter.increment("\xff"));
  EXPECT_TRUE(counter.increment("a", std::uint64_t{1} << 62));
  EXPECT_EQ(counter.increment("b", std::uint64_t{1} << 62).error().code(), Code::limit_exceeded);
  EXPECT_FALSE(GSet().add(std::nan("")));
  EXPECT_FALSE(Max().set("3"));
  for (const char* text : {"", "[]", R"({"p":1})", R"({"p":{"a":-1}})", R"({"p":{},"n":{}})"})
    EXPECT_FALSE(GCounter::from_json(text)) << text;
  EXPECT_FALSE(GSet::from_json(R"({"elements":["{"]})"));
  EXPECT_FALSE(ORSet::from_json(R"({"added":{"1":2}})"));
  EXPECT_FALSE(LWWRegister::from_json(R"({"write":"1 2"})"));
  EXPECT_FALSE(Min::from_json(R"({"negative":"1"})"));
}

}  // namespace
}  // namespace godwit::crdt
