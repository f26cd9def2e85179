#pragma once

#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "objects/policy.h"

namespace godwit::config {

using IamJson = nlohmann::json;

/// Returns a member of an object, or null.
[[nodiscard]] const IamJson& iam_member(const IamJson& object, const std::string& name);
/// Returns a member that is a string, or "".
[[nodiscard]] std::string iam_text(const IamJson& object, const std::string& name);
/// Reads a member that is a string or a list of strings.
[[nodiscard]] std::vector<std::string> iam_texts(const IamJson& object, const std::string& name);

/// Merges the MinIO policies of one user into a policy that godwit can enforce, and that never
/// allows more: an unsupported Allow is omitted, and an unsupported Deny is widened.
class PolicyTranslator {
 public:
  explicit PolicyTranslator(std::string user) : user_(std::move(user)) {}

  void add(const std::string& name, const IamJson& policy);

  /// Returns one line of an `ImportedPolicy`.
  [[nodiscard]] std::string text() const;
  /// Returns a key with the narrowest rights that cover each Allow.
  [[nodiscard]] const objects::AccessKey& rights() const { return rights_; }
  /// Returns the patterns within which an action is allowed that needs an owner in godwit.
  [[nodiscard]] const std::set<std::string>& administered() const { return administered_; }
  /// Returns a line for each difference from MinIO.
  [[nodiscard]] const std::set<std::string>& warnings() const { return warnings_; }

 private:
  void warn(const std::string& policy, std::string_view problem);
  void add_statement(const std::string& policy, const IamJson& original);
  [[nodiscard]] objects::S3Result<void> accept(const IamJson& statement);
  void grant(objects::Action action, const std::string& pattern);

  std::string user_;
  std::set<std::string> statements_;  ///< in JSON
  objects::AccessKey rights_;
  std::set<std::string> administered_;
  std::set<std::string> warnings_;
};

}  // namespace godwit::config
