#include "daemon/common/reload.h"

#include <algorithm>
#include <span>
#include <utility>

namespace godwit::daemon {
namespace {

/// Returns the keys that were added, removed or changed.
std::set<std::string> changed_keys(const config::CommonConfig& before,
                                   const config::CommonConfig& now) {
  std::set<std::string> changed;
  for (const auto& [key, value] : before.settings) {
    const auto other = now.settings.find(key);
    if (other == now.settings.end() || other->second != value) changed.insert(key);
  }
  for (const auto& [key, value] : now.settings) {
    if (!before.settings.contains(key)) changed.insert(key);
  }
  return changed;
}

}  // namespace

Rate rate_of(const config::ApiConfig& api) {
  const auto per_second = static_cast<double>(api.rate_limit);
  return {.per_second = per_second, .burst = 2 * per_second};
}

CommonReload::CommonReload(config::CommonConfig& running, const config::CommonConfig& wanted,
                           const ApiComponents& components, ReloadMode mode)
    : is_dry_run_(mode == ReloadMode::dry_run),
      changed_(changed_keys(running, wanted)),
      current_(running),
      wanted_(wanted),
      components_(components) {}

void CommonReload::apply_common() {
  apply_log();
  apply_tokens();
  apply_api();
  apply_certificate();
}

ReloadReport CommonReload::finish() {
  mark_for_restart("");
  std::ranges::sort(report_.applied);
  std::ranges::sort(report_.refused, {}, &ReloadReport::Refused::key);
  return std::move(report_);
}

void CommonReload::apply_log() {
  if (!has_changed("log.")) return;
  current_.log = wanted_.log;
  if (!is_dry_run_) components_.log.configure(wanted_.log);
  mark_applied("log.");
}

void CommonReload::apply_tokens() {
  config::ApiConfig wanted = current_.api;  // check against the current listen address
  wanted.read_token = wanted_.api.read_token;
  wanted.operate_token = wanted_.api.operate_token;
  wanted.metrics_token = wanted_.api.metrics_token;
  const Result<void> safe = config::check_listen_security(wanted);
  if (safe) current_.api = std::move(wanted);
  for (const char* token : {"api.read_token", "api.operate_token", "api.metrics_token"}) {
    mark_result(token, safe);
  }
}

void CommonReload::apply_api() {
  config::ApiConfig& api = current_.api;
  const config::ApiConfig& wanted = wanted_.api;
  if (has_changed("api.rate_limit") && !is_dry_run_)
    components_.rate_limit.configure(rate_of(wanted));
  api.rate_limit = wanted.rate_limit;
  api.metrics_alias = wanted.metrics_alias;
  for (const char* key : {"api.rate_limit", "api.metrics_alias"}) mark_applied(key);
}

void CommonReload::apply_certificate() {
  config::ApiConfig& api = current_.api;
  const http::TlsOptions wanted{.certificate_file = wanted_.api.certificate_file,
                                .key_file = wanted_.api.key_file};
  // Switching between http and https needs a restart.
  if (api.certificate_file.empty() || wanted.certificate_file.empty()) return;
  const Result<void> renewed =
      is_dry_run_ ? Result<void>() : components_.server.renew_certificate(wanted);
  if (renewed) {
    api.certificate_file = wanted.certificate_file;
    api.key_file = wanted.key_file;
  }
  // Always reload the certificate: the file's content may have changed even if its name has not.
  changed_.insert("api.certificate_file");
  mark_result("api.certificate_file", renewed);
  mark_result("api.key_file", renewed);
}

bool CommonReload::has_changed(const std::string& prefix) const {
  const auto first = changed_.lower_bound(prefix);
  return first != changed_.end() && first->starts_with(prefix);
}

/// Returns true if the running config has a key with this prefix.
bool CommonReload::was_configured(const std::string& prefix) const {
  const auto first = current_.settings.lower_bound(prefix);
  return first != current_.settings.end() && first->first.starts_with(prefix);
}

/// Marks the changed keys with this prefix as applied.
void CommonReload::mark_applied(const std::string& prefix) {
  auto& now = current_.settings;
  for (auto key = changed_.lower_bound(prefix);
       key != changed_.end() && key->starts_with(prefix);) {
    // Update the baseline for the next reload. Refused keys keep their old values.
    const auto value = wanted_.settings.find(*key);
    if (value == wanted_.settings.end()) {
      now.erase(*key);
    } else {
      now[*key] = value->second;
    }
    report_.applied.push_back(*key);
    key = changed_.erase(key);
  }
}

void CommonReload::mark_refused(const std::string& prefix, const std::string& why) {
  for (auto key = changed_.lower_bound(prefix);
       key != changed_.end() && key->starts_with(prefix);) {
    report_.refused.push_back({*key, why});
    key = changed_.erase(key);
  }
}

void CommonReload::mark_for_restart(const std::string& prefix, const std::string& why) {
  const std::size_t first = report_.refused.size();
  mark_refused(prefix, why);
  for (auto& refused : std::span(report_.refused).subspan(first)) refused.needs_restart = true;
}

void CommonReload::mark_result(const std::string& prefix, const Result<void>& result) {
  if (result) {
    mark_applied(prefix);
  } else {
    mark_refused(prefix, result.error().to_string());
  }
}

}  // namespace godwit::daemon
