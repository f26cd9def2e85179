#include "config/minio_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "objects/protocol/policy_pattern.h"

namespace godwit::config {
namespace {

using objects::Right;
using IamTexts = std::vector<std::string>;

constexpr const char* kDenyAll = R"({"Effect":"Deny","Action":"s3:*","Resource":"*"})";

bool names_objects(std::string_view resource) {
  return resource.contains('/') || resource.contains('*');
}

bool applies_to(objects::Action action, std::string_view resource) {
  return objects::is_object_action(action.name) ? names_objects(resource) : !resource.contains('/');
}

/// Returns a statement's resources. In MinIO, "BUCKET/*" also names the bucket itself.
IamTexts resources_of(const IamJson& statement) {
  IamTexts resources;
  for (const std::string& resource : iam_texts(statement, "Resource")) {
    resources.push_back(resource);
    const std::string bucket = resource.substr(0, resource.find('/'));
    // An earlier '*' would match further objects.
    const bool is_safe =
        bucket.find('*') >= bucket.size() - 1 || iam_text(statement, "Effect") != "Allow";
    if (resource == bucket + "/*" && is_safe) resources.push_back(bucket);
  }
  return resources;
}

/// Returns those actions of a statement that a request to godwit can perform on `resources`.
IamTexts actions_of(const IamJson& statement, const IamTexts& resources) {
  IamTexts patterns = iam_texts(statement, "Action");
  // MinIO does not distinguish these two actions.
  std::ranges::replace(patterns, std::string("s3:GetObjectVersion"), std::string("s3:GetObject"));
  std::erase_if(patterns, [&](const std::string& pattern) {
    const auto matches = [lowered = lower(pattern)](std::string_view name) {
      return objects::matches_policy_pattern(lowered, "s3:" + lower(name));
    };
    return std::ranges::none_of(objects::kActions, [&](objects::Action action) {
      const auto applies = [&](const std::string& each) { return applies_to(action, each); };
      return (matches(action.name) || matches(action.version_name)) &&
             std::ranges::any_of(resources, applies);
    });
  });
  return patterns;
}

/// Returns true if `actions_of` adds GetObject to a statement that does not name that action.
bool implies_get_object(const IamJson& statement) {
  const IamTexts patterns = iam_texts(statement, "Action");
  return std::ranges::count(patterns, "s3:GetObjectVersion") > 0 &&
         std::ranges::none_of(patterns, [](const std::string& pattern) {
           return objects::matches_policy_pattern(lower(pattern), "s3:getobject");
         });
}

/// Returns the narrowest pattern of a right that covers a policy's `resource`.
std::string covering_pattern(std::string_view resource) {
  std::string pattern(resource.substr(0, resource.find_first_of("*?\n")));
  if (!pattern.contains('/')) return pattern.size() < resource.size() ? pattern + "*" : pattern;
  if (pattern.find('/') + 1 == pattern.size()) pattern.pop_back();
  return pattern;
}

/// Returns the patterns of rights that cover what `statement` allows of `action`.
IamTexts covering_patterns(const objects::PolicyStatement& statement, objects::Action action) {
  IamTexts prefixes{""};
  for (const objects::PolicyCondition& condition : statement.conditions) {
    if (condition.key == objects::PolicyCondition::Key::prefix && !condition.is_negated)
      prefixes = action.right == Right::list ? condition.values : IamTexts();
  }
  IamTexts patterns;
  for (const std::string& resource : statement.resources) {
    if (!applies_to(action, resource)) continue;
    for (const std::string& prefix : prefixes)
      patterns.push_back(covering_pattern(prefix.empty() ? resource : resource + "/" + prefix));
  }
  return patterns;
}

/// Returns a statement's conditions. Copies a fixed depth, because a file can nest without limit.
IamJson conditions_of(const IamJson& statement) {
  IamJson conditions = IamJson::object();
  for (const auto& block : iam_member(statement, "Condition").items()) {
    for (const auto& condition : block.value().items()) {
      IamJson& values = conditions[block.key()][condition.key()];
      for (const IamJson& value : condition.value())
        values.push_back(value.is_primitive() ? value : IamJson());
    }
  }
  return conditions;
}

}  // namespace

const IamJson& iam_member(const IamJson& object, const std::string& name) {
  static const IamJson none;
  const auto found = object.find(name);
  return found == object.end() ? none : *found;
}

std::string iam_text(const IamJson& object, const std::string& name) {
  const IamJson& member = iam_member(object, name);
  return member.is_string() ? member.get<std::string>() : "";
}

std::vector<std::string> iam_texts(const IamJson& object, const std::string& name) {
  std::vector<std::string> texts;
  for (const IamJson& item : iam_member(object, name)) {
    if (item.is_string()) texts.push_back(item.get<std::string>());
  }
  return texts;
}

void PolicyTranslator::add(const std::string& name, const IamJson& policy) {
  if (!policy.is_object()) {
    warn(name, "is missing from the export, so the key is denied everything");
    statements_.insert(kDenyAll);
  }
  for (const IamJson& statement : iam_member(policy, "Statement")) add_statement(name, statement);
}

std::string PolicyTranslator::text() const {
  return fmt::format(R"({{"Statement":[{}]}})", fmt::join(statements_, ","));
}

void PolicyTranslator::warn(const std::string& policy, std::string_view problem) {
  warnings_.insert(fmt::format("the policy '{}' {}", policy, problem));
}

void PolicyTranslator::add_statement(const std::string& policy, const IamJson& original) {
  const bool is_allow = iam_text(original, "Effect") == "Allow";
  const char* const remedy =
      is_allow ? "has an Allow that is omitted" : "has a Deny that is widened";
  const bool negates_action = !iam_member(original, "NotAction").empty();
  const bool negates_resource = !iam_member(original, "NotResource").empty();
  if (negates_action || negates_resource) {
    warn(policy, fmt::format("{}: NotAction and NotResource are not supported", remedy));
    if (is_allow) return;
  }
  for (const std::string& action : iam_texts(original, "Action")) {
    if (is_allow && action.starts_with("admin:"))
      warn(policy, "has admin actions, which are omitted");
  }
  const IamTexts resources = negates_resource ? IamTexts{"*"} : resources_of(original);
  const IamTexts actions = negates_action ? IamTexts{"s3:*"} : actions_of(original, resources);
  if (actions.empty()) return;
  if (!is_allow && implies_get_object(original))
    warn(policy, "has a Deny of GetObjectVersion, which also denies GetObject");
  IamJson statement{
      {"Effect", is_allow ? "Allow" : "Deny"}, {"Action", actions}, {"Resource", resources}};
  if (original.contains("Condition")) statement["Condition"] = conditions_of(original);
  const objects::S3Result<void> accepted = accept(statement);
  if (accepted) return;
  warn(policy, fmt::format("{}: {}", remedy, accepted.error().message));
  statement.erase("Condition");
  if (!is_allow && !accept(statement)) statements_.insert(kDenyAll);
}

/// Adds a statement and its rights, unless godwit cannot enforce the statement.
objects::S3Result<void> PolicyTranslator::accept(const IamJson& statement) {
  std::string json = statement.dump();
  const std::string quoted = IamJson(user_).dump();
  const std::string user = quoted.substr(1, quoted.size() - 2);
  for (const std::string_view variable : {"${aws:username}", "${aws:userid}"}) {
    for (auto at = json.find(variable); at != json.npos; at = json.find(variable, at + user.size()))
      json.replace(at, variable.size(), user);
  }
  GODWIT_TRY(const auto policy, objects::SessionPolicy::parse(R"({"Statement":)" + json + "}"));
  statements_.insert(json);
  const objects::PolicyStatement& parsed = policy.statements.front();
  if (parsed.effect != objects::PolicyEffect::allow) return {};
  for (const objects::Action& action : objects::kActions) {
    if (!parsed.actions.contains(action.name)) continue;
    for (const std::string& pattern : covering_patterns(parsed, action)) grant(action, pattern);
  }
  return {};
}

void PolicyTranslator::grant(objects::Action action, const std::string& pattern) {
  // An invalid pattern names no bucket that godwit can have.
  if (action.right == Right::any || !objects::check_pattern(pattern)) return;
  if (action.right == Right::own || action.name == "DeleteBucket") administered_.insert(pattern);
  if (action.right == Right::own) return;
  IamTexts& patterns = rights_.*objects::patterns_of(action.right);
  if (std::ranges::count(patterns, pattern) == 0) patterns.push_back(pattern);
}

}  // namespace godwit::config
