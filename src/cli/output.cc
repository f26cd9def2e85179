#include "cli/output.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace godwit::cli {
namespace {

using transfer::EventKind;
using Json = nlohmann::ordered_json;

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

void add_error(Json& json, const char* name, const std::optional<Error>& error) {
  if (error) json[name] = json_of_error(*error);
}

void add_traffic(Json& json, const Traffic& traffic) {
  json["requests"] = traffic.requests;
  Json& calls = json["calls"] = Json::object();
  for (std::size_t i = 0; i < kOperations; ++i) {
    const auto operation = static_cast<Operation>(i);
    const std::uint64_t made = traffic.calls.of(operation);
    if (made > 0) calls[std::string(to_string(operation))] = made;
  }
}

Json to_json(const transfer::Progress& progress) {
  return {{"total", progress.total},     {"replicated", progress.replicated},
          {"skipped", progress.skipped}, {"failed", progress.failed},
          {"deleted", progress.deleted}, {"delete_failed", progress.delete_failed},
          {"bytes", progress.bytes},     {"retries", progress.retries}};
}

Json to_json(const transfer::VerifySummary& found) {
  return {{"total", found.total},           {"same", found.same},
          {"unproven", found.unproven},     {"missing", found.missing},
          {"extra", found.extra},           {"different", found.different},
          {"doubtful", found.doubtful},     {"metadata_only", found.metadata_only},
          {"unreadable", found.unreadable}, {"bytes_read", found.bytes_read}};
}

/// Returns "3 deleted", or "3 would be deleted" for a dry run.
std::string done(std::uint64_t number, const char* verb, transfer::Run run) {
  return fmt::format("{} {}{}", number, run == transfer::Run::dry ? "would be " : "", verb);
}

std::string rate(Bytes bytes, Duration elapsed) {
  const double time = std::max(seconds(elapsed), 1e-6);
  return format_bytes(static_cast<Bytes>(static_cast<double>(bytes) / time)) + "/s";
}

bool is_verbose_only(EventKind kind) {
  return kind == EventKind::copied || kind == EventKind::deleted || kind == EventKind::retried;
}

}  // namespace

std::string shell_quote_key(std::string_view key) {
  std::string text = escape_key(key);
  if (text == key) return text;
  std::string quoted = "$'";
  for (const char c : text) quoted += c == '\'' ? std::string("\\'") : std::string(1, c);
  return quoted + "'";
}

void Output::print_run_error(const std::optional<Error>& error) {
  if (error && format_ == Format::text) print_error_line("godwit: " + error->to_string());
}

void Output::on_event(const transfer::Event& event) {
  if (format_ == Format::json) {
    Json json = {{"event", to_string(event.kind)}, {"key", std::string(event.key)}};
    if (event.bytes > 0) json["bytes"] = event.bytes;
    if (!event.message.empty()) json["message"] = std::string(event.message);
    if (event.error != nullptr) json["error"] = json_of_error(*event.error);
    line(dump(json));
    return;
  }
  const std::string kind(to_string(event.kind));
  if (event.kind == EventKind::failed || event.kind == EventKind::unreadable) {
    std::string why = event.error == nullptr ? std::string() : ": " + event.error->to_string();
    print_error_line(fmt::format("{} {}{}", kind, escape_key(event.key), why));
    return;
  }
  if (detail_ == Detail::quiet) return;
  if (is_verbose_only(event.kind) && detail_ != Detail::verbose) return;
  std::string text = fmt::format("{} {}", kind, escape_key(event.key));
  if (event.kind == EventKind::resumed)
    text += fmt::format(" ({} already transferred)", format_bytes(event.bytes));
  if (!event.message.empty()) text += ": " + std::string(event.message);
  line(text);
}

void Output::summary(const transfer::SyncSummary& summary, const Traffic& traffic,
                     transfer::Run run) {
  progress_ = nullptr;
  const transfer::Progress& p = summary.progress;
  print_run_error(summary.listing_error);
  print_run_error(summary.delete_refused);
  print_run_error(summary.interrupted);
  if (format_ == Format::json) {
    Json json = {{"event", "summary"}};
    if (run == transfer::Run::dry) json["dry_run"] = true;
    json.update(to_json(p));
    add_traffic(json, traffic);
    json["seconds"] = seconds(summary.elapsed);
    add_error(json, "listing_error", summary.listing_error);
    add_error(json, "delete_refused", summary.delete_refused);
    add_error(json, "interrupted", summary.interrupted);
    line(dump(json));
  } else if (detail_ != Detail::quiet) {
    std::string text = fmt::format("{} objects: {}, {} skipped, {} failed", p.total,
                                   done(p.replicated, "replicated", run), p.skipped, p.failed);
    if (p.deleted + p.delete_failed > 0) text += ", " + done(p.deleted, "deleted", run);
    if (p.delete_failed > 0) text += fmt::format(", {} deletes failed", p.delete_failed);
    text += fmt::format("; {} in {} ({}), {} requests", format_bytes(p.bytes),
                        format_duration(summary.elapsed), rate(p.bytes, summary.elapsed),
                        traffic.requests);
    if (summary.interrupted) text += "; interrupted: run the command again to resume";
    line(text);
  }
}

void Output::summary(const transfer::VerifySummary& found, const Traffic& traffic) {
  progress_ = nullptr;
  print_run_error(found.listing_error);
  print_run_error(found.interrupted);
  if (format_ == Format::json) {
    Json json = {{"event", "summary"}};
    json.update(to_json(found));
    add_traffic(json, traffic);
    json["seconds"] = seconds(found.elapsed);
    add_error(json, "listing_error", found.listing_error);
    add_error(json, "interrupted", found.interrupted);
    line(dump(json));
    return;
  }
  if (detail_ == Detail::quiet) return;
  line(fmt::format(
      "{} objects: {} same, {} unproven, {} missing, {} different, {} extra, {} metadata only, {} "
      "unreadable; {} read in {}, {} requests",
      found.total, found.same, found.unproven, found.missing, found.different, found.extra,
      found.metadata_only, found.unreadable, format_bytes(found.bytes_read),
      format_duration(found.elapsed), traffic.requests));
  if (found.doubtful > 0) {
    line(fmt::format("{} doubtful: not flushed to disk before a power loss; sync copies them again",
                     found.doubtful));
  }
  if (found.unproven > 0) {
    line(fmt::format(
        "{} unproven: sizes match, but listings cannot prove equal content; use --level checksum",
        found.unproven));
  }
}

void Output::summary(const transfer::RepairSummary& summary, const Traffic& traffic,
                     transfer::Run run) {
  progress_ = nullptr;
  if (format_ == Format::json) {
    Json json = {{"event", "summary"}};
    if (run == transfer::Run::dry) json["dry_run"] = true;
    json["found"] = to_json(summary.found);
    json.update(to_json(summary.progress));
    add_traffic(json, traffic);
    json["seconds"] = seconds(summary.found.elapsed);
    add_error(json, "listing_error", summary.found.listing_error);
    add_error(json, "delete_refused", summary.delete_refused);
    add_error(json, "interrupted", summary.found.interrupted);
    line(dump(json));
    return;
  }
  this->summary(summary.found, traffic);
  print_run_error(summary.delete_refused);
  line(fmt::format("{}, {}, {} failed", done(summary.progress.replicated, "repaired", run),
                   done(summary.progress.deleted, "deleted", run), summary.progress.failed));
}

void Output::summary(const transfer::GcSummary& summary, transfer::Run run) {
  if (format_ == Format::json) {
    const Json json = {{"event", "summary"},
                       {"found", summary.found},
                       {"removed", summary.removed},
                       {"failed", summary.failed}};
    line(dump(json));
    return;
  }
  const std::uint64_t young = summary.found - summary.removed - summary.failed;
  line(fmt::format("{} unfinished uploads, {}, {} failed{}", summary.found,
                   done(summary.removed, "removed", run), summary.failed,
                   young > 0 ? fmt::format(", {} younger than --older-than", young) : ""));
}

void Output::entry(const ListEntry& entry, Detail detail) {
  if (format_ == Format::json) {
    Json json = {{"key", entry.key}};
    if (entry.is_prefix) {
      json["prefix"] = true;
    } else {
      json["size"] = entry.size;
      json["etag"] = entry.etag;
      json["modified"] = format_time(entry.modified);
    }
    line(dump(json));
    return;
  }
  if (detail != Detail::verbose) {
    line(shell_quote_key(entry.key));
    return;
  }
  const std::string time = entry.is_prefix ? std::string() : format_time(entry.modified);
  const std::string size = entry.is_prefix ? "-" : std::to_string(entry.size);
  line(fmt::format("{:>14}  {:>20}  {}", size, time, shell_quote_key(entry.key)));
}

void Output::info(const ObjectInfo& info) {
  Json json = {{"key", info.key},
               {"size", info.size},
               {"etag", info.etag},
               {"modified", format_time(info.modified)}};
  const Metadata& m = info.metadata;
  const std::pair<const char*, const std::string*> fields[] = {
      {"content_type", &m.content_type},
      {"cache_control", &m.cache_control},
      {"content_disposition", &m.content_disposition},
      {"content_encoding", &m.content_encoding},
      {"content_language", &m.content_language},
      {"expires", &m.expires},
      {"storage_class", &m.storage_class}};
  for (const auto& [name, value] : fields) {
    if (!value->empty()) json[name] = *value;
  }
  if (info.parts) json["parts"] = *info.parts;
  if (info.part_size) json["part_size"] = *info.part_size;
  if (!m.user.empty()) json["user"] = m.user;
  if (!m.tags.empty()) json["tags"] = m.tags;
  if (format_ == Format::json) {
    line(dump(json));
    return;
  }
  for (const auto& [name, value] : json.items()) {
    line(fmt::format("{}: {}", name,
                     value.is_string() ? escape_key(value.get<std::string>()) : dump(value)));
  }
}

}  // namespace godwit::cli
