#include <gtest/gtest.h>

#include "store/etag.h"
#include "transfer/bandwidth.h"
#include "transfer/comparison.h"
#include "transfer/content_type.h"
#include "transfer/filter.h"
#include "transfer/key_range.h"
#include "transfer/part_layout.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

bool matches(std::string_view pattern, std::string_view key) {
  return Glob::parse(pattern).value().matches(key);
}

TEST(Glob, matches_at_the_end_of_a_key_unless_anchored) {
  EXPECT_TRUE(matches("*.tmp", "a/b.tmp"));
  EXPECT_TRUE(matches("b.tmp", "a/b.tmp"));
  EXPECT_FALSE(matches("b.tmp", "a/xb.tmp"));
  EXPECT_FALSE(matches("/b.tmp", "a/b.tmp"));
  EXPECT_TRUE(matches("/a/*", "a/b.tmp"));
}

TEST(Glob, one_star_stops_at_a_slash_and_two_do_not) {
  EXPECT_FALSE(matches("/a/*", "a/b/c"));
  EXPECT_TRUE(matches("/a/**", "a/b/c"));
  EXPECT_TRUE(matches("/**/c", "a/b/c"));
  EXPECT_TRUE(matches("/a*z/**/*.x", "abz/q/r/s.x"));
  EXPECT_FALSE(matches("/a*z/**/*.x", "abz/q/r/s.y"));
}

TEST(Glob, classes_braces_escapes_and_unicode) {
  EXPECT_TRUE(matches("[a-c]x", "bx"));
  EXPECT_FALSE(matches("[!a-c]x", "bx"));
  EXPECT_TRUE(matches("*.{jpg,p{n,in}g}", "a.ping"));
  EXPECT_TRUE(matches("\\*x", "*x"));
  EXPECT_TRUE(matches("a?c",
                      "a\xc3\xa4"
                      "c"));
}

TEST(Glob, rejects_invalid_patterns) {
  for (const char* pattern : {"", "/", "{a", "a}", "[a", "{a,{b}", "[[:alpha:]]", "{{.*\\.txt}}"}) {
    EXPECT_FALSE(Glob::parse(pattern)) << pattern;
  }
}

/// Returns the keys that pass the rules of a filter file.
std::string taken(std::string_view rules, const std::vector<std::string>& keys) {
  Filter filter;
  filter.rules = parse_rules(rules).value();
  std::string left;
  for (const std::string& key : keys) {
    if (filter.takes_key(key)) left += key + " ";
  }
  return left;
}

TEST(Filter, to_exclude_a_folder_is_to_exclude_all_below_it) {
  const std::vector<std::string> keys = {"cache", "cache/x", "a/cache/y/z", "acache/x", "b"};
  EXPECT_EQ(taken("- cache/", keys), "cache acache/x b ");
  EXPECT_EQ(taken("- cache", keys), "acache/x b ");
  EXPECT_EQ(taken("- /cache/", keys), "cache a/cache/y/z acache/x b ");
  EXPECT_EQ(taken("- *che/", keys), "cache b ");
  EXPECT_EQ(taken("- a/cache", keys), "cache cache/x acache/x b ");
  EXPECT_EQ(taken("- cache/**", keys), "cache acache/x b ");
  EXPECT_EQ(taken("- {a,b}/", keys), "cache cache/x acache/x b ");
}

TEST(Filter, to_include_a_folder_takes_all_below_it_and_a_name_only_files) {
  const std::vector<std::string> keys = {"docs", "docs/a.c", "docs/b/c.h", "a.c"};
  EXPECT_EQ(taken("+ docs/", keys), "docs/a.c docs/b/c.h ");
  EXPECT_EQ(taken("+ docs", keys), "docs ");
  EXPECT_EQ(taken("+ /docs/*\n- *", keys), "docs/a.c ");
  EXPECT_EQ(taken("+ */\n+ *.c\n- *", keys), "docs/a.c a.c ") << "the rsync idiom";
}

TEST(Filter, a_rules_file_may_come_from_any_platform) {
  const std::vector<std::string> keys = {"cache/x", "a.tmp", "b"};
  EXPECT_EQ(taken("\xef\xbb\xbf# mine\r\n- cache/ \r\n\r\n; and\r\n  - *.tmp", keys), "b ");
  const auto bad = parse_rules("- a\ncache/\n");
  ASSERT_FALSE(bad);
  EXPECT_NE(bad.error().to_string().find("line 2: 'cache/'"), std::string::npos);
  EXPECT_FALSE(parse_rules("- [a\n"));
}

TEST(Filter, the_first_rule_that_matches_decides) {
  Filter filter;
  filter.rules = {{FilterAction::exclude, Glob::parse("*.tmp").value()},
                  {FilterAction::include, Glob::parse("/keep/**").value()},
                  {FilterAction::exclude, Glob::parse("**").value()}};
  EXPECT_FALSE(filter.takes_key("keep/a.tmp"));
  EXPECT_TRUE(filter.takes_key("keep/a"));
  EXPECT_FALSE(filter.takes_key("other"));
}

TEST(Filter, only_includes_leave_the_rest_out) {
  Filter filter;
  filter.rules = {{FilterAction::include, Glob::parse("*.a").value()}};
  EXPECT_TRUE(filter.takes_key("x.a"));
  EXPECT_FALSE(filter.takes_key("x.b"));
}

TEST(Filter, ages_count_from_the_start_of_the_run) {
  Filter filter;
  filter.min_age = 1min;
  ListEntry entry;
  const WallTime now{1h};
  entry.modified = now - 59s;
  EXPECT_FALSE(filter.takes(entry, now));
  entry.modified = now - 61s;
  EXPECT_TRUE(filter.takes(entry, now));
}

TEST(Bandwidth, a_timetable_wraps_around_midnight) {
  const auto table = BandwidthTimetable::parse("08:00,1MiB 23:00,off").value();
  EXPECT_EQ(table.at(WallTime(7h)), std::nullopt);
  EXPECT_EQ(table.at(WallTime(8h)), kMiB);
  EXPECT_EQ(table.at(WallTime(24h * 365 + 23h)), std::nullopt);
  EXPECT_EQ(BandwidthTimetable::parse("10MiB")->at(WallTime(5h)), 10 * kMiB);
  EXPECT_TRUE(BandwidthTimetable::parse("off")->unlimited());
}

TEST(Bandwidth, rejects_invalid_limits) {
  for (const char* text : {"", "0", "8:00,1M", "25:00,1M", "08:00,1M 08:00,2M", "x", "08:00,"}) {
    EXPECT_FALSE(BandwidthTimetable::parse(text)) << text;
  }
}

TEST(KeyBetween, lies_strictly_between) {
  const std::vector<std::pair<std::string, std::string>> ranges = {{"", ""},
                                                                   {"a", ""},
                                                                   {"a", "b"},
                                                                   {"k/000000000999", ""},
                                                                   {"k/000000000999", "k/1"},
                                                                   {"a", "aa"},
                                                                   {"abc", "abd"},
                                                                   {"\xff\xfe", ""},
                                                                   {"~~~~~~~~~~~~", ""}};
  for (const auto& [low, high] : ranges) {
    const auto middle = key_between(low, high);
    if (!middle) continue;
    EXPECT_LT(low, *middle);
    if (!high.empty()) {
      EXPECT_LT(*middle, high);
    }
  }
  EXPECT_TRUE(key_between("a", "b"));
  EXPECT_TRUE(key_between("k/000000000999", "k/1"));
  EXPECT_FALSE(key_between("a", just_after("a")));
}

TEST(KeyBetween, bisection_finds_the_end_of_numbered_keys) {
  const std::string last = "k/000000999999";
  std::string high;
  int probes = 0;
  for (;; ++probes) {
    const auto middle = key_between("k/000000001000", high);
    ASSERT_TRUE(middle);
    if (*middle < last) break;
    high = *middle;
  }
  EXPECT_LT(probes, 120);
}

TEST(PartLayout, all_parts_but_the_last_have_equal_size) {
  const PartLayout layout{.size = 10 * kMiB + 1, .part_size = 5 * kMiB};
  EXPECT_EQ(layout.count(), 3);
  EXPECT_EQ(layout.part(1), 5 * kMiB);
  EXPECT_EQ(layout.part(3), 1);
  EXPECT_EQ(layout.offset(3), 10 * kMiB);
  EXPECT_EQ((PartLayout{.size = 0, .part_size = 5}).count(), 1);
}

TEST(PartLayout, a_layout_from_part_sizes_reproduces_the_parts) {
  using Sizes = std::vector<Bytes>;
  EXPECT_EQ(part_sizes_of({5, 5, 5, 2}), Sizes{5});
  for (const Sizes& sizes : {Sizes{7}, Sizes{0}, Sizes{5, 5, 0}, Sizes{5, 5}, Sizes{5, 9},
                             Sizes{6, 5, 5, 5, 1}, Sizes{5, 5, 7, 7, 6}, Sizes{9, 7, 5}}) {
    Bytes size = 0;
    for (const Bytes each : sizes) size += each;
    const PartLayout layout = layout_from_part_sizes(size, part_sizes_of(sizes)).value();
    ASSERT_EQ(layout.count(), sizes.size());
    Bytes offset = 0;
    for (std::uint32_t number = 1; number <= layout.count(); ++number) {
      EXPECT_EQ(layout.offset(number), offset);
      EXPECT_EQ(layout.part(number), sizes[number - 1]);
      offset += sizes[number - 1];
    }
  }
  EXPECT_FALSE(layout_from_part_sizes(5, {5, 1}));
  EXPECT_FALSE(layout_from_part_sizes(5, {0}));
}

TEST(PartLayout, guesses_the_sizes_that_clients_use) {
  EXPECT_EQ(guess_part_sizes(256 * kMiB, 52), std::vector<Bytes>{5 * kMiB});
  EXPECT_EQ(guess_part_sizes(256 * kMiB, 32).front(), 8 * kMiB);
  EXPECT_EQ(guess_part_sizes(20 * kMiB, 2).front(), 15 * kMiB);
  EXPECT_EQ(guess_part_sizes(7, 1), std::vector<Bytes>{7});
  EXPECT_TRUE(guess_part_sizes(10, 3).empty());
}

TEST(PartLayout, grows_parts_to_fit_or_reports_that_nothing_fits) {
  Capabilities target;
  target.max_parts = 10'000;
  target.min_part_size = 5 * kMiB;
  target.max_part_size = 5 * kGiB;
  EXPECT_EQ(choose_layout(5 * kTiB, 16 * kMiB, target)->part_size, 525 * kMiB);
  EXPECT_EQ(choose_layout(kMiB, 16 * kMiB, target)->count(), 1);
  EXPECT_FALSE(choose_layout(60 * kTiB, 16 * kMiB, target));
}

const std::string kMd5A(32, 'a');
const std::string kMd5B(32, 'b');

TEST(PartLayout, parts_of_a_body_of_unknown_length_grow_late_and_reach_the_largest_object) {
  Capabilities s3;
  s3.max_parts = 10'000;
  s3.max_part_size = 5 * kGiB;
  Bytes sum = 0;
  for (std::uint32_t number = 1; number <= s3.max_parts; ++number) {
    const Bytes size = part_of_unknown_body(16 * kMiB, number, s3);
    if (number <= 5000) {
      ASSERT_EQ(size, 16 * kMiB);
    }
    ASSERT_LE(size, s3.max_part_size);
    sum += size;
    if (sum < 158 * kGiB) {
      ASSERT_LE(size, 128 * kMiB) << "memory";
    }
  }
  EXPECT_GE(sum, 5 * kTiB);
  EXPECT_EQ(part_of_unknown_body(kMiB, 1'000'000, Capabilities{}), kMiB)
      << "the part count is unlimited";
}

TEST(ContentType, follows_the_file_extension) {
  EXPECT_EQ(content_type_of("site.d/Index.HTML"), "text/html");
  EXPECT_EQ(content_type_of("a.tar.gz"), "application/gzip");
  for (const char* name : {"", "html", "a.html/b", "a.", "a.unknown"}) {
    EXPECT_EQ(content_type_of(name), "") << name;
  }
}

TEST(Comparison, etags_decide_where_they_are_comparable) {
  EXPECT_EQ(compare_etags(kMd5A, kMd5A, 9), Verdict::same);
  EXPECT_EQ(compare_etags(kMd5A, kMd5B, 9), Verdict::different);
  EXPECT_EQ(compare_etags(kMd5A + "-2", kMd5A, 9), Verdict::unproven);
  EXPECT_EQ(compare_etags(kMd5A + "-52", kMd5B + "-52", 256 * kMiB), Verdict::different);
  EXPECT_EQ(compare_etags(kMd5A + "-2", kMd5B + "-2", 20 * kMiB), Verdict::unproven);
  EXPECT_EQ(compare_etags("opaque", kMd5B, 9), Verdict::unproven);
}

TEST(Comparison, unverified_pairs_are_decided_by_time) {
  const Capabilities opaque;
  const Comparison comparison(opaque, opaque);
  ListEntry source;
  source.size = 5;
  source.modified = WallTime(100s);
  ListEntry target = source;
  EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::leave);
  target.modified = WallTime(99s);
  EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::copy);
  EXPECT_EQ(comparison.decide(source, target, Compare::size_only), Decision::leave);
  target.modified = WallTime(101s);
  EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::leave);
}

TEST(Comparison, an_in_doubt_object_is_always_copied_again) {
  Capabilities tokens;
  tokens.list_has_etag = tokens.etag_is_md5 = true;
  const Comparison comparison(tokens, tokens);
  for (const Bytes size : {Bytes{0}, Bytes{5}}) {
    ListEntry source;
    source.size = size;
    source.etag = kMd5A;
    ListEntry target = source;
    EXPECT_EQ(comparison.content(source, target), Verdict::same);
    target.etag = std::string(kDoubtful) + "x";
    EXPECT_EQ(comparison.content(source, target), Verdict::unproven);
    EXPECT_EQ(comparison.content(target, source), Verdict::unproven);
    for (const Compare mode :
         {Compare::automatic, Compare::size_only, Compare::time, Compare::checksum}) {
      EXPECT_EQ(comparison.decide(source, target, mode), Decision::copy);
    }
  }
}

TEST(Comparison, stores_that_keep_times_must_agree_on_them) {
  Capabilities keeps;
  keeps.keeps_modified = true;
  const Comparison comparison(keeps, keeps);
  ListEntry source;
  source.size = 5;
  source.modified = WallTime(100s);
  ListEntry target = source;
  EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::leave);
  target.modified = WallTime(101s);
  EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::copy);
}

TEST(Comparison, contents_decide_where_a_disk_may_have_rounded_the_time) {
  Capabilities keeps;
  keeps.keeps_modified = true;
  const Comparison comparison(keeps, keeps);
  ListEntry source;
  source.size = 5;
  source.modified = WallTime(101'123'456'789ns);
  ListEntry target = source;
  for (const Duration rounded : {Duration(100s), Duration(101s), Duration(101'120ms)}) {
    target.modified = WallTime(rounded);
    EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::ask_content);
  }
  for (const Duration other : {Duration(99s), Duration(102s), Duration(101'000'000'001ns)}) {
    target.modified = WallTime(other);
    EXPECT_EQ(comparison.decide(source, target, Compare::automatic), Decision::copy);
  }
}

TEST(Comparison, a_file_and_an_object_of_equal_size_are_checked_unless_times_decide) {
  Capabilities file;
  file.keeps_modified = true;
  const Capabilities bucket;
  ListEntry source;
  source.size = 5;
  source.modified = WallTime(100s);
  ListEntry target = source;
  target.modified = WallTime(1000s);
  for (const Compare mode : {Compare::automatic, Compare::time}) {
    const Comparison upload(file, bucket);
    source.changed = WallTime(1001s);
    EXPECT_EQ(upload.decide(source, target, mode), Decision::ask_time) << "changed since";
    source.changed = WallTime(999s);
    EXPECT_EQ(upload.decide(source, target, mode), Decision::ask_time) << "clocks may differ";
    source.changed = WallTime(900s);
    EXPECT_EQ(upload.decide(source, target, mode), Decision::leave);
    source.changed = {};
    EXPECT_EQ(upload.decide(source, target, mode), Decision::ask_time) << "nobody says";
    EXPECT_EQ(Comparison(bucket, file).decide(source, target, mode), Decision::ask_time);
  }
  EXPECT_EQ(Comparison(file, bucket).decide(source, target, Compare::checksum),
            Decision::ask_content);
}

}  // namespace
}  // namespace godwit::transfer
