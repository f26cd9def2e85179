#include <fmt/format.h>

#include <map>
#include <memory>
#include <optional>

#include "cli/common/json_fields.h"
#include "cli/common/layout.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

constexpr std::uint64_t kAuditPageSize = 1000;

struct AuditArguments {
  ServiceOptions service;
  std::string key;
  std::optional<std::string> prefix;
  std::string access_key;
  std::string kind;
  std::string since;
  std::string until;
  std::uint64_t limit = 100;
};

/// What the pages of a search state besides their records.
struct AuditSummary {
  std::uint64_t records = 0;
  std::uint64_t dropped = 0;
  bool has_more = false;
  bool omits_refused = false;                ///< refused attempts match, but were not requested
  std::map<std::string, ServiceJson> nodes;  ///< by name; an error of any page prevails

  void add(const ServiceJson& page) {
    for (const ServiceJson& record : list_of(page, "records")) {
      ++records;
      dropped += count_of(record, "dropped");
    }
    for (const ServiceJson& node : list_of(page, "nodes")) {
      ServiceJson& known = nodes[text_of(node, "node")];
      if (!known.contains("error")) known = node;
    }
    has_more = page.contains("next");
  }
  [[nodiscard]] bool is_complete() const {
    const auto has_error = [](const auto& node) { return node.second.contains("error"); };
    return dropped == 0 && std::ranges::none_of(nodes, has_error);
  }
};

/// Omits the milliseconds of "2026-11-21T05:31:10.123Z".
std::string audit_time(const ServiceJson& json, const char* name) {
  const std::string time = text_of(json, name);
  return time.substr(0, time.find('.')) + "Z";
}

std::vector<std::string> audit_row(const ServiceJson& record) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  std::string who = text_of(record, "access_key");
  if (record.contains("person")) who = fmt::format("{} ({})", text_of(record, "person"), who);
  std::string what = text_of(record, "key");
  if (record.contains("prefix")) what = text_of(record, "prefix") + "*";
  if (record.contains("details")) what += (what.empty() ? "" : "  ") + text_of(record, "details");
  std::string result = record.contains("error") ? text_of(record, "error") : "ok";
  if (record.contains("dropped")) {
    result = "-";
    what = fmt::format("{} of the kind {}", counted(count_of(record, "dropped"), "record"),
                       text_of(record, "kind"));
  }
  return {audit_time(record, "time"),
          or_dash(who),
          or_dash(text_of(record, "address")),
          text_of(record, "node"),
          text_of(record, "operation"),
          result,
          what};
}

std::string audit_view(const ServiceJson& records) {
  std::vector<std::vector<std::string>> rows = {
      {"TIME", "WHO", "ADDRESS", "NODE", "OPERATION", "RESULT", "OBJECT"}};
  for (const ServiceJson& record : records) rows.push_back(audit_row(record));
  return records.empty() ? "" : table(rows);
}

/// Formats how far back a node's records reach: "since T", or "since T1 (write), T2 (admin, ...)".
std::string reach_view(const ServiceJson& since) {
  std::map<std::string, std::vector<std::string>> kinds;  // by time
  for (const auto& [kind, time] : since.items())
    kinds[audit_time(since, kind.c_str())].push_back(kind);
  if (kinds.size() == 1) return "since " + kinds.begin()->first;
  std::vector<std::string> parts;
  for (const auto& [time, names] : kinds)
    parts.push_back(fmt::format("{} ({})", time, fmt::join(names, ", ")));
  return fmt::format("since {}", fmt::join(parts, ", "));
}

void print_audit_summary(Session& session, const AuditSummary& summary) {
  ServiceJson json{{"event", "summary"},
                   {"records", summary.records},
                   {"more", summary.has_more},
                   {"omits_refused", summary.omits_refused},
                   {"complete", summary.is_complete()},
                   {"nodes", ServiceJson::array()}};
  std::string text = summary.records == 0 ? "No record matches.\n" : "\n";
  if (summary.has_more) text += "Older records match too; raise --limit, or pass --until.\n";
  if (summary.omits_refused) text += "To see the refused attempts, pass --kind refused.\n";
  if (summary.dropped > 0)
    text += fmt::format("INCOMPLETE: a failing or slow disk has cost {}.\n",
                        counted(summary.dropped, "record"));
  for (const auto& [name, node] : summary.nodes) {
    json["nodes"].push_back(node);
    if (node.contains("since"))
      text += fmt::format("The node {} has records {}.\n", name, reach_view(node["since"]));
    if (node.contains("error"))
      text += fmt::format("INCOMPLETE: records of the node {} are missing: {}\n", name,
                          text_of(node, "error"));
  }
  print_result(session, json, wrap_lines(text));
}

Task<int> run_audit(Session& session, const AuditArguments& a) {
  if (!a.key.empty() && a.prefix)
    co_return usage_error("specify either a key or --prefix", "godwit audit --help");
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  const std::string text = a.prefix.value_or(a.key);
  GODWIT_CO_TRY(const GroupKey named, co_await split_group(client, text));
  if (!a.prefix && named.key.ends_with('/'))
    print_text(session, "Searching for this exact key; --prefix searches a folder.\n");
  std::string filters;
  for (const auto& [name, value] :
       {std::pair(a.prefix ? "prefix" : "key", named.key), std::pair("access_key", a.access_key),
        std::pair("kind", a.kind), std::pair("since", a.since), std::pair("until", a.until)}) {
    if (!value.empty()) filters += fmt::format("&{}={}", name, url_encode(value));
  }
  const std::uint64_t limit = a.limit == 0 ? std::numeric_limits<std::uint64_t>::max() : a.limit;
  AuditSummary summary;
  std::string position;
  do {
    const std::uint64_t count = std::min(limit - summary.records, kAuditPageSize);
    const std::string path =
        group_path(named.group, fmt::format("/audit?limit={}{}{}", count, filters, position));
    GODWIT_CO_TRY(const ServiceJson page, co_await client.get(path));
    print_list(session, list_of(page, "records"), audit_view(list_of(page, "records")));
    summary.add(page);
    position = fmt::format("&before={}", page.value("next", std::uint64_t{0}));
  } while (summary.has_more && summary.records < limit);
  if (a.kind.empty()) {
    const std::string path = group_path(named.group, "/audit?limit=1&kind=refused" + filters);
    GODWIT_CO_TRY(const ServiceJson refused, co_await client.get(path));
    summary.omits_refused = !list_of(refused, "records").empty();
  }
  print_audit_summary(session, summary);
  if (!summary.is_complete()) co_return kPartial;
  co_return summary.records == 0 ? kDifferences : kDone;
}

}  // namespace

void add_audit_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<AuditArguments>();
  CLI::App& command = add_service_command(app, chosen, a, "audit",
                                          "show who changed or deleted an object", &run_audit);
  command.add_option("KEY", a->key, "[GROUP:]KEY, or for S3 BUCKET/KEY (default: all changes)");
  command.add_option("--prefix", a->prefix,
                     "instead of KEY: all keys that start with [GROUP:]PREFIX");
  command.add_option("--access-key", a->access_key,
                     "only changes by this access key, person or role, such as 'operate token'");
  command.add_option("--kind", a->kind, "only this kind of record (default: all but refused)")
      ->check(CLI::IsMember({"write", "deletion", "admin", "refused"}));
  command.add_option("--since", a->since,
                     "only from this time: ISO 8601 (UTC by default), or an age such as 2h");
  command.add_option("--until", a->until, "only up to this time");
  command.add_option("--limit", a->limit, "maximum number of records; 0: all (default: 100)")
      ->check(non_negative());
  command.add_option("--group", a->service.group, "group name (default: the only group)");
  command.footer(R"(
Searches the audit logs of all nodes, and prints the newest record first. The records of a key
include those of a prefix, such as a purge or a bucket's new lifecycle rules. The last lines state
how far back each node's records reach. With --json, each record is a line, and a summary follows.
Refused attempts are listed only with --kind refused; without it, the summary says if any match.

Exit codes: 0 records were found, 1 no record matches, 2 usage error, 3 the answer is incomplete,
because a node did not answer or has dropped records, 4 the request failed.

Examples:
  godwit audit files/payroll.csv
  godwit audit --prefix files/reports/ --kind deletion --since 2h
  godwit audit --access-key backup --limit 0 --json
  godwit audit --kind admin)");
}

}  // namespace godwit::cli
