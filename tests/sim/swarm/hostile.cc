#include "sim/swarm/hostile.h"

#include <fmt/format.h>

#include <array>

#include "sim/swarm/dice.h"

namespace godwit::swarm {
namespace {

constexpr auto kHostileTexts = std::to_array<std::string_view>(
    {"Zürich", "a,b;c", "two  spaces", "a\ttab", "100%25 + 5%", "a=b&c?d#e", "<\"quoted'>", "鳥🐦",
     "back\\slash", "=?UTF-8?B?YQ==?=", "/", "//", "/../up", "/./", "/~0193", "/.godwit/group"});

std::string repeated(std::string_view text, std::size_t times) {
  std::string all;
  for (; times > 0; --times) all += text;
  return all;
}

}  // namespace

std::string hostile_key(std::uint64_t seed, const std::string& name) {
  Dice dice{seed, name};
  std::string key = name + std::string(kSuffixMark);
  if (dice.chance(20)) key += repeated("ü", 440);
  key += dice.any_of(kHostileTexts);
  return key.append(dice.any_of(kHostileTexts));
}

TextPairs hostile_tags(std::uint64_t seed, const std::string& name) {
  Dice dice{seed, "tags of " + name};
  TextPairs tags;
  if (dice.chance(15)) {
    for (char digit = '1'; digit <= '9'; ++digit)
      tags[digit + repeated("é", 127)] = repeated("鳥", 256);
    return tags;
  }
  for (std::size_t left = dice.below(4); left > 0; --left) {
    const std::string key(dice.any_of(kHostileTexts));
    tags[key] = dice.chance(20) ? "" : dice.any_of(kHostileTexts);
  }
  return tags;
}

TextPairs hostile_metadata(std::uint64_t seed, const std::string& name) {
  constexpr std::array kNames{"1st", "a.b", "a-b", "a_b", "x!#$%"};
  Dice dice{seed, "metadata of " + name};
  if (dice.chance(10)) return {{"x-amz-meta-long", std::string(2030, 'm')}};
  TextPairs headers;
  for (std::size_t left = dice.below(4); left > 0; --left) {
    const std::string header = fmt::format("x-amz-meta-{}", dice.any_of(kNames));
    headers[header] = dice.any_of(kHostileTexts);
  }
  return headers;
}

}  // namespace godwit::swarm
