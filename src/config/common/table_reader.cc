#include "config/common/table_reader.h"

#include <algorithm>

#include "base/suggest.h"
#include "base/text.h"
#include "config/common/load.h"

namespace godwit::config {
namespace {

using BoundKey = BoundTable::BoundKey;

/// Converts a TOML scalar or string array. Returns nullopt for other node types.
std::optional<Value> value_of(World& world, const toml::node& node) {
  if (const auto* text = node.as_string()) return Value{world, text->get()};
  if (const auto* number = node.as_integer()) return Value{world, number->get()};
  if (const auto* fraction = node.as_floating_point()) return Value{world, fraction->get()};
  if (const auto* boolean = node.as_boolean()) return Value{world, boolean->get()};
  const toml::array* array = node.as_array();
  if (array == nullptr) return std::nullopt;
  if (!array->empty() && !array->is_homogeneous<std::string>()) return std::nullopt;
  std::vector<std::string> texts;
  for (const auto& text : *array) texts.push_back(text.value_or(std::string()));
  return Value{world, std::move(texts)};
}

/// Formats a value for comparison in `CommonConfig::settings`.
std::string text_of(const Value& value) {
  const auto format = []<class T>(const T& any) {
    if constexpr (std::floating_point<T>) {
      return std::to_string(any);
    } else {
      return show_value(any);
    }
  };
  return std::visit(format, value.any);
}

/// Rejects a line with very many dots. The TOML parser overflows the stack on a key with thousands
/// of dotted parts.
Result<void> check_dots(const std::string& text, const std::string& file) {
  constexpr std::ptrdiff_t kMaxDots = 200;
  std::size_t number = 0;
  for (const std::string_view line : split(text, '\n')) {
    ++number;
    if (std::ranges::count(line, '.') <= kMaxDots) continue;
    return fail(Code::invalid_argument,
                fmt::format("{}:{}: the line has more than {} dots", file, number, kMaxDots));
  }
  return {};
}

}  // namespace

Result<toml::table> parse_toml(const std::string& text, const std::string& file) {
  GODWIT_CHECK(check_dots(text, file));
  try {
    return toml::parse(text, file);
  } catch (const toml::parse_error& error) {
    return fail(Code::invalid_argument,
                fmt::format("{}:{}: {}", file, error.source().begin.line, error.description()));
  }
}

Result<void> TableReader::check_sections(const toml::table& root,
                                         const std::vector<std::string>& known) const {
  for (const auto& [toml_key, node] : root) {
    const std::string section(toml_key.str());
    if (std::ranges::count(known, section) > 0) continue;
    return error_at(node, fmt::format("'{}' is not a known section", section),
                    suggest(section, known));
  }
  return {};
}

Result<void> TableReader::read_sections(const Program& program, const toml::table& root,
                                        const Overrides& overrides,
                                        const std::vector<BoundTable>& sections) {
  for (const BoundTable& section : sections) {
    GODWIT_CHECK(apply_environment(program, section));
    if (const toml::node* node = root.get(section.path)) GODWIT_CHECK(read_bound(*node, section));
  }
  for (const auto& given : overrides) GODWIT_CHECK(apply_override(given, sections));
  return {};
}

Result<void> TableReader::read_bound(const toml::node& node, const BoundTable& table) {
  const std::string& path = table.path;
  const toml::table* values = node.as_table();
  if (values == nullptr)
    return error_at(node, path + " must be a table", fmt::format("[{}]", path));
  for (const auto& [toml_key, value] : *values) {
    const std::string name(toml_key.str());
    const std::string quoted = fmt::format("'{}'", name);
    const auto key = std::ranges::find(table.keys, name, &BoundKey::name);
    if (key == table.keys.end()) {
      std::vector<std::string> names;
      std::ranges::transform(table.keys, std::back_inserter(names), &BoundKey::name);
      return error_at(value, fmt::format("{} is not a key of {}", quoted, path),
                      suggest(name, names));
    }
    if (!key->parse) continue;
    const auto given = value_of(world_, value);
    if (!given) return error_at(value, quoted + " cannot be a table, a list or a date", "");
    auto applied = apply_value(*key, path, *given);
    if (!applied) return error_at(value, std::move(applied).error().with_context(quoted));
    const bool is_inline = !after_prefix(*given, kFromVariable) && !after_prefix(*given, kFromFile);
    if (key->is_confidential && is_inline) common_.inline_secret = fmt::format("{}.{}", path, name);
  }
  return {};
}

Result<void> TableReader::apply_environment(const Program& program, const BoundTable& section) {
  for (const BoundKey& key : section.keys) {
    const std::string variable = variable_of(program, section.path, key.name);
    auto found = world_.environment(variable);
    if (!found) continue;
    auto applied = apply_value(key, section.path, Value::untyped(world_, *std::move(found)));
    if (!applied) return fail(std::move(applied).error().with_context("$" + variable));
  }
  return {};
}

Result<void> TableReader::apply_override(const Overrides::value_type& given,
                                         const std::vector<BoundTable>& sections) {
  std::vector<std::string> names;
  const std::string quoted = fmt::format("'{}'", given.first);
  for (const BoundTable& section : sections) {
    for (const BoundKey& key : section.keys) {
      names.push_back(fmt::format("{}.{}", section.path, key.name));
      if (given.first != names.back()) continue;
      auto applied = apply_value(key, section.path, Value::untyped(world_, given.second));
      if (!applied) return fail(std::move(applied).error().with_context(quoted));
      return {};
    }
  }
  return fail(Error(Code::invalid_argument, quoted + " cannot be set")
                  .with_hint(suggest(given.first, names)));
}

Result<void> TableReader::apply_value(const BoundKey& key, const std::string& table,
                                      const Value& given) {
  GODWIT_CHECK(key.parse(given));
  common_.settings[fmt::format("{}.{}", table, key.name)] =
      key.secret ? key.secret() : text_of(given);
  return {};
}

Result<void> TableReader::for_each_table(const toml::node* tables, const std::string& path,
                                         const ReadNamed& read_one) const {
  if (tables == nullptr) return {};
  if (!tables->is_table()) {
    return error_at(*tables, fmt::format("'{}' must be a table", path),
                    fmt::format("[{}.NAME]", path));
  }
  for (const auto& [name, table] : *tables->as_table()) {
    GODWIT_CHECK(read_one(std::string(name.str()), table));
  }
  return {};
}

std::unexpected<Error> TableReader::error_at(const toml::node& node, std::string_view message,
                                             const std::string& hint) const {
  return fail(Error(Code::invalid_argument,
                    fmt::format("{}:{}: {}", common_.file, node.source().begin.line, message))
                  .with_hint(hint));
}

std::unexpected<Error> TableReader::error_at_key(const toml::table& table,
                                                 const Error& error) const {
  const std::string field = error.setting().substr(0, error.setting().find('.'));
  for (const auto& [key, node] : table) {
    const bool is_in_file = node.source().begin.line != 0;
    if (is_in_file && !field.empty() && key.str().starts_with(field)) return error_at(node, error);
  }
  return error_at(table, error);
}

}  // namespace godwit::config
