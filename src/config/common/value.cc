#include "config/common/value.h"

#include <charconv>
#include <utility>

#include "base/bytes.h"
#include "base/duration.h"
#include "world/disk.h"

namespace godwit::config {
namespace {

constexpr Bytes kMaxSecretSize = 64 * kKiB;
constexpr Bytes kMaxPemSize = 4 * kMiB;

/// Maximum duration in the config, to prevent arithmetic overflow.
constexpr double kMaxSeconds = 100.0 * 365 * 24 * 3600;

std::unexpected<Error> must_be(const std::string& what) {
  return fail(Code::invalid_argument, "must be " + what);
}

/// Parses an integer or a double. `expected` describes the valid values in the error message.
template <class T>
Result<void> read_number(const Value& value, const char* expected, T& into) {
  if (const auto* integer = std::get_if<std::int64_t>(&value.any)) {
    if constexpr (std::integral<T>) {
      if (!std::in_range<T>(*integer)) return must_be(expected);
    }
    into = static_cast<T>(*integer);
    return {};
  }
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr || !value.is_untyped) return must_be(expected);
  const char* const end = text->data() + text->size();
  const auto parsed = std::from_chars(text->data(), end, into);
  if (parsed.ec != std::errc() || parsed.ptr != end) return must_be(expected);
  return {};
}

/// Returns the error for an empty secret, which would otherwise disable authentication.
std::unexpected<Error> empty_secret(const std::string& location) {
  return fail(Error(Code::invalid_argument, location + " is empty")
                  .with_hint("store the secret there, or remove the key"));
}

Result<std::string> secret_from_variable(World& world, const std::string& name) {
  auto found = world.environment(name);
  if (!found) {
    return fail(Error(Code::invalid_argument, fmt::format("${} is not set", name))
                    .with_hint("set the variable"));
  }
  if (found->empty()) return empty_secret("$" + name);
  return *std::move(found);
}

/// Returns an absolute path. A relative `name` is the name of a systemd credential.
Result<std::string> resolve_path(World& world, const std::string& name) {
  if (name.starts_with('/')) return name;
  const auto directory = world.environment("CREDENTIALS_DIRECTORY");
  if (directory && directory->starts_with('/')) return fmt::format("{}/{}", *directory, name);
  return fail(Error(Code::invalid_argument, name + " is not an absolute path")
                  .with_hint("relative paths require $CREDENTIALS_DIRECTORY, which is not set"));
}

std::unexpected<Error> does_not_exist(const std::string& path) {
  return fail(Error(Code::invalid_argument, path + " does not exist").with_hint("check the path"));
}

Result<std::string> secret_from_file(World& world, const std::string& name) {
  GODWIT_TRY(const std::string path, resolve_path(world, name));
  // Skip the permission check for a systemd credential, which its directory protects.
  const auto read = name.starts_with('/') ? read_secret_if_there : read_file_if_there;
  GODWIT_TRY(auto content, read(world.disk(), path, kMaxSecretSize));
  if (!content) return does_not_exist(path);
  while (content->ends_with('\n') || content->ends_with('\r')) content->pop_back();
  if (content->empty()) return empty_secret(path);
  return *std::move(content);
}

}  // namespace

Result<void> read_value(const Value& value, std::string& into) {
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr) {
    return fail(
        Error(Code::invalid_argument, "must be a string").with_hint("put the value in quotes"));
  }
  into = *text;
  return {};
}

Result<void> read_value(const Value& value, std::vector<std::string>& into) {
  if (const auto* texts = std::get_if<std::vector<std::string>>(&value.any)) {
    into = *texts;
    return {};
  }
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr) return must_be("a list of strings, such as [\"a\", \"b\"]");
  into = {*text};
  return {};
}

Result<void> read_value(const Value& value, bool& into) {
  if (const auto* boolean = std::get_if<bool>(&value.any)) {
    into = *boolean;
    return {};
  }
  const auto* text = std::get_if<std::string>(&value.any);
  const bool is_boolean =
      text != nullptr && value.is_untyped && (*text == "true" || *text == "false");
  if (!is_boolean) return must_be("true or false");
  into = *text == "true";
  return {};
}

Result<void> read_value(const Value& value, Duration& into) {
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr) return must_be("a duration in quotes, such as \"30s\"");
  GODWIT_TRY(into, parse_duration(*text));
  return {};
}

Result<void> read_value(const Value& value, int& into) {
  return read_number(value, "an integer", into);
}

Result<void> read_value(const Value& value, std::uint32_t& into) {
  return read_number(value, "a non-negative integer", into);
}

Result<void> read_value(const Value& value, std::uint64_t& into) {
  return read_number(value, "a non-negative integer", into);
}

Result<void> read_units(const Value& value, Duration unit, Duration& into) {
  double number = 0;
  if (const auto* fraction = std::get_if<double>(&value.any)) {
    number = *fraction;
  } else {
    GODWIT_CHECK(read_number(value, "a number", number));
  }
  const double seconds = number * std::chrono::duration<double>(unit).count();
  if (!(seconds >= 0 && seconds <= kMaxSeconds))
    return must_be("a non-negative number within the supported range");
  into = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  return {};
}

std::optional<std::string> after_prefix(const Value& value, std::string_view prefix) {
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr || !text->starts_with(prefix)) return std::nullopt;
  return text->substr(prefix.size());
}

Result<void> read_secret(const Value& value, std::string& into) {
  if (const auto variable = after_prefix(value, kFromVariable)) {
    if (variable->empty()) return must_be("\"env:NAME\", but the name is missing");
    GODWIT_TRY(into, secret_from_variable(value.world, *variable));
  } else if (const auto file = after_prefix(value, kFromFile)) {
    if (file->empty()) return must_be("\"file:PATH\", but the path is missing");
    GODWIT_TRY(into, secret_from_file(value.world, *file));
  } else {
    GODWIT_CHECK(read_value(value, into));
    if (into.empty()) return empty_secret("the value");
  }
  return {};
}

Result<void> read_path(const Value& value, std::string& into) {
  GODWIT_CHECK(read_value(value, into));
  if (into.empty()) return {};
  // A systemd credential is protected by its directory, not by its own permissions.
  const bool is_credential = !into.starts_with('/');
  GODWIT_TRY(into, resolve_path(value.world, into));
  const auto text = read_file_if_there(value.world.disk(), into, kMaxPemSize);
  if (text && !*text) return does_not_exist(into);
  // Ignore read errors: a CLI user may lack access to the daemon's directories.
  const bool has_key = text && (*text)->find("PRIVATE KEY-----") != std::string::npos;
  if (!has_key || is_credential) return {};
  GODWIT_CHECK(read_secret_if_there(value.world.disk(), into, kMaxPemSize));
  return {};
}

std::string show_value(const std::string& value) { return value; }
std::string show_value(const std::vector<std::string>& value) {
  return fmt::to_string(fmt::join(value, ", "));
}
std::string show_value(Duration value) {
  using std::chrono::milliseconds;
  const auto ms = std::chrono::duration_cast<milliseconds>(value).count();
  constexpr std::int64_t kDay = 86'400'000;
  if (ms % kDay == 0 && ms != 0) return fmt::format("{}d", ms / kDay);
  if (ms % 60'000 == 0 && ms != 0) return fmt::format("{}m", ms / 60'000);
  if (ms % 1000 == 0) return fmt::format("{}s", ms / 1000);
  return fmt::format("{}ms", ms);
}

}  // namespace godwit::config
