#pragma once

#include <toml++/toml.h>
#include <functional>
#include <string>
#include <vector>

#include "base/program.h"
#include "config/common/key.h"

namespace godwit::config {

/// Errors: invalid_argument with the file and the line.
[[nodiscard]] Result<toml::table> parse_toml(const std::string& text, const std::string& file);

/// A table's keys, bound to the struct that receives their values.
struct BoundTable {
  struct BoundKey {
    std::string name;
    std::function<Result<void>(const Value&)> parse;  ///< null for a key with nested tables
    std::function<std::string()> secret;              ///< null if the key is not a secret
    bool is_confidential = false;
  };

  /// `into` must outlive this object.
  template <class T>
  BoundTable(std::string table_path, const Keys<T>& definitions, T& into)
      : path(std::move(table_path)) {
    for (const Key<T>& definition : definitions) {
      BoundKey bound{.name = definition.info.name, .is_confidential = definition.is_confidential};
      if (definition.parse) bound.parse = std::bind_front(definition.parse, std::ref(into));
      if (definition.secret) bound.secret = std::bind_front(definition.secret, std::ref(into));
      keys.push_back(std::move(bound));
    }
  }

  std::string path;  ///< such as "groups.NAME"
  std::vector<BoundKey> keys;
};

/// Applies the tables of one TOML file to config structs, and records each setting in a
/// `CommonConfig`. Every error is invalid_argument, and names the key and its source.
class TableReader {
 public:
  /// The arguments must outlive the reader.
  TableReader(World& world, CommonConfig& config) : world_(world), common_(config) {}

  /// Rejects a top-level table that is not one of `known`.
  [[nodiscard]] Result<void> check_sections(const toml::table& root,
                                            const std::vector<std::string>& known) const;
  /// Fills in `sections` from the program's environment variables, then from `root`, and then
  /// from `overrides`. Later sources take precedence.
  [[nodiscard]] Result<void> read_sections(const Program& program, const toml::table& root,
                                           const Overrides& overrides,
                                           const std::vector<BoundTable>& sections);

  /// Applies the keys of the table `node` to `into`. `path` names the table: "groups.NAME".
  template <class T>
  [[nodiscard]] Result<void> read_table(const toml::node& node, const Keys<T>& keys,
                                        const std::string& path, T& into) {
    return read_bound(node, BoundTable(path, keys, into));
  }

  using ReadNamed = std::function<Result<void>(const std::string& name, const toml::node& node)>;
  /// Calls `read_one` for each table [`path`.NAME]. `tables` may be null.
  [[nodiscard]] Result<void> for_each_table(const toml::node* tables, const std::string& path,
                                            const ReadNamed& read_one) const;

  /// Returns an error that starts with the file and the line of `node`.
  [[nodiscard]] std::unexpected<Error> error_at(const toml::node& node, std::string_view message,
                                                const std::string& hint) const;
  [[nodiscard]] std::unexpected<Error> error_at(const toml::node& node, const Error& error) const {
    return error_at(node, error.message(), error.hint());
  }
  /// Returns `error` with the file and line of the config key for `error.setting()`, if any.
  [[nodiscard]] std::unexpected<Error> error_at_key(const toml::table& table,
                                                    const Error& error) const;

 protected:
  [[nodiscard]] World& world() const { return world_; }

 private:
  [[nodiscard]] Result<void> read_bound(const toml::node& node, const BoundTable& table);
  [[nodiscard]] Result<void> apply_environment(const Program& program, const BoundTable& section);
  [[nodiscard]] Result<void> apply_override(const Overrides::value_type& given,
                                            const std::vector<BoundTable>& sections);
  /// Applies a value, and records the value in the settings.
  [[nodiscard]] Result<void> apply_value(const BoundTable::BoundKey& key, const std::string& table,
                                         const Value& given);

  World& world_;
  CommonConfig& common_;
};

}  // namespace godwit::config
