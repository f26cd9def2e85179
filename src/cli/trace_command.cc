#include <fmt/format.h>

#include "base/duration.h"
#include "cli/common/json_fields.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

struct TraceArguments {
  ServiceOptions service;
  std::string prefix;
  bool slow = false;
  bool failed = false;
  std::string slower_than;
  bool stages = false;
  std::uint64_t count = 0;
};

/// Joins the fields that `json` has.
std::string joined_fields(const ServiceJson& json, std::initializer_list<const char*> names,
                          const char* separator) {
  std::string text;
  for (const char* const name : names) {
    const std::string part = text_of(json, name);
    if (!part.empty()) text += (text.empty() ? "" : separator) + part;
  }
  return text;
}

std::string request_line(const ServiceJson& request) {
  const auto at = std::chrono::milliseconds(count_of(request, "at_ms"));
  const std::string error = text_of(request, "error");
  std::string text = fmt::format("{}  {}  {} {}  {}  {:.1f} ms", format_time(WallTime(at)),
                                 text_of(request, "request_id"), text_of(request, "operation"),
                                 joined_fields(request, {"bucket", "key"}, "/"),
                                 error.empty() ? "ok" : error, number_of(request, "duration_ms"));
  if (request.contains("waited_for")) text += "  waited for " + text_of(request, "waited_for");
  return text + "\n";
}

std::string stage_lines(const ServiceJson& request) {
  std::string text;
  for (const ServiceJson& stage : list_of(request, "stages")) {
    text += fmt::format("    at {:8.1f} ms  for {:8.1f} ms  {}", number_of(stage, "start_ms"),
                        number_of(stage, "duration_ms"),
                        joined_fields(stage, {"kind", "store", "operation"}, " "));
    if (count_of(stage, "calls") > 1) text += fmt::format(", {} calls", count_of(stage, "calls"));
    if (stage.contains("error")) text += ", " + text_of(stage, "error");
    text += stage.contains("unfinished") ? ", unfinished\n" : "\n";
  }
  return text;
}

Task<int> run_trace(Session& session, const TraceArguments& a) {
  std::string path = fmt::format("/api/v1/trace?slow={}&failed={}", a.slow, a.failed);
  if (!a.prefix.empty()) path += "&prefix=" + url_encode(a.prefix);
  if (!a.slower_than.empty()) {
    GODWIT_CO_CHECK(parse_duration(a.slower_than));
    path += "&slower_than=" + url_encode(a.slower_than);
  }
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  std::uint64_t printed = 0;
  std::ostream& notes = session.streams().err;
  const std::function<bool(const std::string&)> show = [&](const std::string& data) {
    const ServiceJson event = ServiceJson::parse(data, nullptr, false);
    if (event.contains("node")) {
      notes << fmt::format("Tracing the requests of {} until Ctrl-C.\n", text_of(event, "node"))
            << std::flush;
    } else if (event.contains("dropped")) {
      print_result(session, event,
                   fmt::format("{} omitted, because the output is too slow: add a filter\n",
                               counted(count_of(event, "dropped"), "request")));
    } else if (event.contains("stages")) {
      const bool has_stages = a.stages || event.value("slow", false);
      print_result(session, event, request_line(event) + (has_stages ? stage_lines(event) : ""));
      if (++printed == a.count) return false;
    }
    return session.streams().out.good();
  };
  GODWIT_CO_CHECK(co_await client.follow(path, show));
  co_return kDone;
}

}  // namespace

void add_trace_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<TraceArguments>();
  CLI::App& trace =
      add_service_command(app, chosen, a, "trace",
                          "show a daemon's requests live, and where their time goes", &run_trace);
  trace.add_option("PREFIX", a->prefix, "only requests whose BUCKET/KEY starts with PREFIX");
  trace.add_flag("--slow", a->slow, "only requests that exceed `slow_request` in [trace]");
  trace.add_flag("--failed", a->failed, "only requests with an error; with --slow: both kinds");
  trace.add_option("--slower-than", a->slower_than, "only requests that take at least this long");
  trace.add_flag("--stages", a->stages, "list the stages of all requests, not only of slow ones");
  trace.add_option("--count", a->count, "exit after this many requests (default: at Ctrl-C)")
      ->check(CLI::PositiveNumber);
  trace.footer(R"(
Prints each request when it ends. Each node shows the work that it does itself, so follow a
`forward` or a `target` stage to that store's node, with --api or --node.

Exit codes: 0 after --count requests, 4 the daemon is unreachable or has stopped, 130 Ctrl-C.

Examples:
  godwit trace
  godwit trace --slow --failed
  godwit trace --stages --slower-than 200ms photos/2026/
  godwit trace --json --count 100)");
}

}  // namespace godwit::cli
