#include "daemon/common/line_log.h"

#include <fmt/format.h>

#include "base/timestamp.h"
#include "config/common/value.h"
#include "daemon/common/json.h"

namespace godwit::daemon {
namespace {

/// Quotes `value` if it contains spaces or special characters.
std::string quoted(const std::string& value) {
  const bool plain = std::ranges::all_of(value, [](unsigned char c) {
    return c > 0x20 && c < 0x7f && c != '"' && c != '=' && c != '\\';
  });
  return plain ? value : dump(Json(value));
}

}  // namespace

void LineLog::configure(const config::LogConfig& config) {
  level_ = config.level;
  format_ = config.format;
}

void LineLog::line(LogLevel level, std::string_view message, std::string_view group,
                   std::initializer_list<LogField> fields) {
  if (wants(LogLevel::debug)) return record(level, message, group, fields);
  if (wants(level)) limiter_.write(level, message, group, fields);
}

void LineLog::record(LogLevel level, std::string_view message, std::string_view group,
                     std::initializer_list<LogField> fields) {
  if (!wants(level)) return;
  std::string text;
  const std::string at = timestamp(world_.wall_now());
  if (format_ == config::LogFormat::json) {
    Json json{{"at", at}, {"level", config::show_value(level)}, {"message", message}};
    if (!group.empty()) json["group"] = group;
    if (shard_) json["shard"] = *shard_;
    for (const LogField& field : fields) {
      if (field.value.empty()) continue;
      json[std::string(field.name)] =
          field.is_number ? Json::parse(field.value) : Json(field.value);
    }
    text = dump(json);
  } else {
    text = fmt::format("{} {} {}", at, config::show_value(level), message);
    if (!group.empty()) text += " group=" + quoted(std::string(group));
    if (shard_) text += fmt::format(" shard={}", *shard_);
    for (const LogField& field : fields) {
      if (!field.value.empty()) text += fmt::format(" {}={}", field.name, quoted(field.value));
    }
  }
  const std::lock_guard lock(mutex_);
  out_ << text << "\n";
  out_.flush();
}

}  // namespace godwit::daemon
