#include "config/value.h"

#include <charconv>
#include <cmath>
#include <limits>

#include "base/bytes.h"
#include "base/duration.h"
#include "world/disk.h"

namespace godwit::config {
namespace {

constexpr Bytes kLargestSecret = 64 * kKiB;
constexpr Bytes kLargestPem = 4 * kMiB;

/// Maximum duration in the config, to prevent arithmetic overflow.
constexpr double kMaxSeconds = 100.0 * 365 * 24 * 3600;

std::unexpected<Error> must_be(const std::string& what) {
  return fail(Code::invalid_argument, "must be " + what);
}

template <class T>
Result<T> read_number(const Value& value, const std::string& what) {
  if (const auto* number = std::get_if<std::int64_t>(&value.any)) {
    if (std::in_range<T>(*number)) return static_cast<T>(*number);
    return must_be(what);
  }
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr || !value.plain_text) return must_be(what);
  T number{};
  const auto read = std::from_chars(text->data(), text->data() + text->size(), number);
  if (read.ec != std::errc() || read.ptr != text->data() + text->size()) return must_be(what);
  return number;
}

Result<double> read_fraction(const Value& value) {
  if (const auto* whole = std::get_if<std::int64_t>(&value.any)) return static_cast<double>(*whole);
  if (const auto* number = std::get_if<double>(&value.any)) return *number;
  const auto* text = std::get_if<std::string>(&value.any);
  double number = 0;
  if (text == nullptr || !value.plain_text) return must_be("a number");
  const auto read = std::from_chars(text->data(), text->data() + text->size(), number);
  if (read.ec != std::errc() || read.ptr != text->data() + text->size()) return must_be("a number");
  return number;
}

/// An empty secret is an error because it would disable authentication.
std::unexpected<Error> is_empty(const std::string& place) {
  return fail(Error(Code::invalid_argument, place + " is empty")
                  .with_hint("store the secret there, or remove the key"));
}

Result<std::string> secret_of_variable(World& world, const std::string& name) {
  auto found = world.environment(name);
  if (!found) {
    return fail(
        Error(Code::invalid_argument, "$" + name + " is not set").with_hint("set the variable"));
  }
  if (found->empty()) return is_empty("$" + name);
  return *std::move(found);
}

/// Resolves a relative name as a systemd credential.
Result<std::string> path_of_file(World& world, const std::string& name) {
  if (name.starts_with('/')) return name;
  const auto directory = world.environment("CREDENTIALS_DIRECTORY");
  if (directory && directory->starts_with('/')) return *directory + "/" + name;
  return fail(Error(Code::invalid_argument, name + " is not an absolute path")
                  .with_hint("relative paths require $CREDENTIALS_DIRECTORY, which is not set"));
}

std::unexpected<Error> does_not_exist(const std::string& path) {
  return fail(Error(Code::invalid_argument, path + " does not exist").with_hint("check the path"));
}

Result<std::string> secret_of_file(World& world, const std::string& name) {
  GODWIT_TRY(const std::string path, path_of_file(world, name));
  // Skip the permission check for a systemd credential, which its directory protects.
  const auto read = name.starts_with('/') ? read_secret_if_there : read_file_if_there;
  GODWIT_TRY(auto content, read(world.disk(), path, kLargestSecret));
  if (!content) return does_not_exist(path);
  while (content->ends_with('\n') || content->ends_with('\r')) content->pop_back();
  if (content->empty()) return is_empty(path);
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
  const bool known = text != nullptr && value.plain_text && (*text == "true" || *text == "false");
  if (!known) return must_be("true or false");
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
  GODWIT_TRY(into, read_number<int>(value, "an integer"));
  return {};
}

Result<void> read_value(const Value& value, std::uint32_t& into) {
  GODWIT_TRY(into, read_number<std::uint32_t>(value, "a non-negative integer"));
  return {};
}

Result<void> read_value(const Value& value, std::uint64_t& into) {
  GODWIT_TRY(into, read_number<std::uint64_t>(value, "a non-negative integer"));
  return {};
}

Result<void> read_size(const Value& value, Bytes& into) {
  if (std::holds_alternative<std::int64_t>(value.any)) return read_value(value, into);
  const auto* text = std::get_if<std::string>(&value.any);
  if (text == nullptr) return must_be("a size, such as \"8MiB\"");
  GODWIT_TRY(into, parse_bytes(*text));
  return {};
}

Result<void> read_units(const Value& value, Duration unit, Duration& into) {
  GODWIT_TRY(const double number, read_fraction(value));
  const double seconds = number * std::chrono::duration<double>(unit).count();
  if (!(seconds >= 0 && seconds <= kMaxSeconds))
    return must_be("a non-negative number within the supported range");
  into = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  return {};
}

Result<void> read_secret(const Value& value, SecretIn where, std::string& into) {
  std::string text;
  GODWIT_CHECK(read_value(value, text));
  if (where == SecretIn::variable) {
    GODWIT_TRY(into, secret_of_variable(value.world, text));
  } else if (where == SecretIn::file) {
    GODWIT_TRY(into, secret_of_file(value.world, text));
  } else if (text.empty()) {
    return is_empty("it");
  } else {
    into = std::move(text);
  }
  return {};
}

Result<void> read_path(const Value& value, std::string& into) {
  GODWIT_CHECK(read_value(value, into));
  if (into.empty()) return {};
  // A systemd credential is protected by its directory, not by its own permissions.
  const bool is_credential = !into.starts_with('/');
  GODWIT_TRY(into, path_of_file(value.world, into));
  const auto text = read_file_if_there(value.world.disk(), into, kLargestPem);
  if (text && !*text) return does_not_exist(into);
  // Ignore read errors: a CLI user may lack access to the daemon's directories.
  const bool has_key = text && (*text)->find("PRIVATE KEY-----") != std::string::npos;
  if (!has_key || is_credential) return {};
  GODWIT_CHECK(read_secret_if_there(value.world.disk(), into, kLargestPem));
  return {};
}

std::string show_value(const std::string& value) { return value; }
std::string show_value(const std::vector<std::string>& value) {
  std::string text;
  for (const std::string& each : value) text += (text.empty() ? "" : ", ") + each;
  return text;
}
std::string show_value(bool value) { return value ? "true" : "false"; }
std::string show_value(Duration value) {
  using std::chrono::milliseconds;
  const auto ms = std::chrono::duration_cast<milliseconds>(value).count();
  constexpr std::int64_t kDay = 86'400'000;
  if (ms % kDay == 0 && ms != 0) return std::to_string(ms / kDay) + "d";
  if (ms % 60'000 == 0 && ms != 0) return std::to_string(ms / 60'000) + "m";
  if (ms % 1000 == 0) return std::to_string(ms / 1000) + "s";
  return std::to_string(ms) + "ms";
}
std::string show_value(int value) { return std::to_string(value); }
std::string show_value(std::uint32_t value) { return std::to_string(value); }
std::string show_value(std::uint64_t value) { return std::to_string(value); }

std::string show_size(Bytes value) {
  std::string text = format_bytes(value);
  std::erase(text, ' ');
  return text;
}

std::string show_units(Duration value, Duration unit) {
  return std::to_string(value.count() / unit.count());
}

std::string values_of(const std::string&) { return "text"; }
std::string values_of(const std::vector<std::string>&) { return "list of texts"; }
std::string values_of(bool) { return "`true`, `false`"; }
std::string values_of(Duration) { return "duration"; }
std::string values_of(int) { return "number"; }
std::string values_of(std::uint32_t) { return "number"; }
std::string values_of(std::uint64_t) { return "number"; }

}  // namespace godwit::config
