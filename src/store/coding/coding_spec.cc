#include "store/coding/coding_spec.h"

#include <fmt/format.h>

#include "base/integer.h"

namespace godwit::coding {
namespace {

constexpr int kHighestZstd = 19;
constexpr int kHighestGzip = 9;

std::unexpected<Error> in_option(const std::string& name, Error error) {
  return fail(std::move(error).with_context(fmt::format("'{}'", name)).with_setting(name));
}

Result<int> parse_level(const std::string& text, Compression compression) {
  if (compression == Compression::none) {
    return fail(Error(Code::invalid_argument, "'compression_level' requires 'compression'")
                    .with_setting("compression_level")
                    .with_hint("compression=zstd"));
  }
  const int highest = compression == Compression::gzip ? kHighestGzip : kHighestZstd;
  const int level = parse_integer<int>(text).value_or(0);
  if (level >= 1 && level <= highest) return level;
  return fail(
      Error(Code::invalid_argument, fmt::format("'compression_level': '{}' is not a level of {}",
                                                text, to_string(compression)))
          .with_setting("compression_level")
          .with_hint(fmt::format("1 to {}", highest)));
}

}  // namespace

int default_level(Compression compression) { return compression == Compression::gzip ? 6 : 3; }

const std::vector<OptionInfo>& coding_options() {
  static const std::vector<OptionInfo> options = {
      {"compression",
       "compression of new objects; existing objects stay readable with any setting",
       "",
       {"none", "zstd", "gzip"}},
      {"compression_level",
       "1 to 19 for `zstd`, 1 to 9 for `gzip`",
       "3 for `zstd`, 6 for `gzip`",
       {}},
      {"compression_min_size", "smaller objects are not compressed", "4KiB", {}},
      {"encryption_key_file",
       "key file (`godwit key create --encryption`): the first key encrypts new objects, and every "
       "key in the "
       "file can decrypt; a relative path is resolved against "
       "`$CREDENTIALS_DIRECTORY`",
       "no encryption",
       {}},
      {"plain_objects",
       "whether a store with a key file reads objects that are not encrypted; `accept` lets "
       "anyone who can write to the store forge objects",
       "",
       {"reject", "accept"}}};
  return options;
}

Result<std::optional<CodingSpec>> take_coding(StoreSpec& spec) {
  StoreSpec own;
  for (const OptionInfo& option : coding_options()) {
    auto given = spec.options.extract(option.name);
    if (given) own.options.insert(std::move(given));
  }
  if (own.options.empty()) return std::nullopt;
  const OptionReader reader(own, coding_options());
  CodingSpec coding;
  auto chosen = reader.choice("compression");
  if (!chosen) return in_option("compression", std::move(chosen).error());
  const std::string& compression = *chosen;
  if (compression == "zstd") coding.compression = Compression::zstd;
  if (compression == "gzip") coding.compression = Compression::gzip;
  if (const auto level = reader.text("compression_level")) {
    GODWIT_TRY(coding.level, parse_level(*level, coding.compression));
  }
  if (const auto size = reader.text("compression_min_size")) {
    auto min_size = parse_bytes(*size);
    if (!min_size) return in_option("compression_min_size", std::move(min_size).error());
    coding.min_size = *min_size;
  }
  coding.key_file = reader.text("encryption_key_file").value_or("");
  auto plain = reader.choice("plain_objects");
  if (!plain) return in_option("plain_objects", std::move(plain).error());
  coding.accepts_plain = *plain == "accept";
  return coding;
}

}  // namespace godwit::coding
