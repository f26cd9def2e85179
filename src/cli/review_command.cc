#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "base/public_enums.h"
#include "cli/common/json_fields.h"
#include "cli/review_view.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

/// The maximum number of review items that the daemon returns per request.
constexpr std::size_t kReviewPage = 1000;

struct ReviewArguments {
  ServiceOptions service;
  std::string action = "list";
  std::vector<std::string> names;  ///< item IDs or keys
  std::string kind;
  std::string store;
  std::string prefix;
  bool deletes = false;
  bool all = false;
  bool yes = false;
  bool dry_run = false;
};

struct ReviewList {
  ServiceJson items = ServiceJson::array();  ///< each with an added `group` field
  bool is_complete = true;                   ///< false if items are missing; an error was printed
};

/// Appends one group's matching review items to `list`.
Task<void> fetch_review(Session& session, ServiceClient& client, const ReviewArguments& a,
                        const std::string& group, ReviewList& list) {
  const std::string path = group_path(
      group, fmt::format("/review?limit={}&kind={}&store={}&prefix={}&start_after=", kReviewPage,
                         a.kind, url_encode(a.store), url_encode(a.prefix)));
  for (std::string last;;) {
    GODWIT_CO_TRY(const ServiceJson page, co_await client.get(path + url_encode(last)));
    const ServiceJson& items = list_of(page, "items");
    for (const ServiceJson& item : items) {
      ServiceJson with_group{{"group", group}};
      with_group.update(item);
      list.items.push_back(std::move(with_group));
    }
    if (items.size() == kReviewPage) {
      last = items.back().value("id", "");
      continue;
    }
    for (const ServiceJson& store : list_of(page, "skipped")) {
      session.output().error(
          Error(Code::unavailable,
                fmt::format(
                    "{} of {} is unreachable, so its set-aside writes and conflicts are not listed",
                    store.get<std::string>(), group)));
      list.is_complete = false;
    }
    co_return Result<void>();
  }
}

Task<int> list_review(Session& session, ServiceClient& client, const ReviewArguments& a) {
  std::vector<std::string> names;
  if (a.store.empty()) {
    GODWIT_CO_TRY(const ServiceJson groups, co_await client.groups());
    for (const ServiceJson& group : groups) names.push_back(group.value("name", ""));
  } else {
    GODWIT_CO_TRY(std::string group, co_await client.group());
    names.push_back(std::move(group));
  }
  ReviewList list;
  for (const std::string& group : names) {
    const Result<void> fetched = co_await fetch_review(session, client, a, group, list);
    if (fetched) continue;
    if (names.size() == 1) co_return std::unexpected(fetched.error());
    session.output().error(fetched.error());
    list.is_complete = false;
  }
  if (list.is_complete || !list.items.empty())
    print_list(session, list.items, review_view(list.items, a.prefix));
  if (!list.is_complete) co_return kPartial;
  co_return list.items.empty() ? kDone : kDifferences;
}

/// Returns why a restore leaves the set-aside write `item` on the list, or "".
std::string why_kept(const ReviewArguments& a, const ServiceJson& item) {
  if (a.action == "drop") return "";
  const std::string operation = item.value("operation", "");
  const bool is_named = std::ranges::count(a.names, item.value("id", "")) > 0;
  if (operation == "other") return "repeat this change yourself";
  if (operation == "delete" && !a.deletes && !is_named) return "a delete needs --deletes";
  if (a.action == "restore" && item.value("superseded", false))
    return "superseded; see `review overwrite`";
  return "";
}

/// Applies the action to one item and returns the outcome, such as "dropped" or "would_drop".
Task<std::string> resolve_item(ServiceClient& client, const ReviewArguments& a,
                               const ServiceJson& item) {
  if (a.dry_run) co_return "would_" + a.action;
  ServiceCall call{.method = "POST",
                   .path = group_path(item.value("group", ""), "/review/resolve")};
  call.body = {{"id", item["id"]}, {"action", a.action}};
  const auto done = co_await client.call(call);
  // The daemon no longer has this review item: a retry or an earlier action already resolved it.
  if (!done && done.error().code() == Code::not_found) co_return "gone";
  if (!done) co_return std::unexpected(done.error());
  if (a.action == "retry") co_return "delivered";
  co_return a.action == "drop" ? "dropped" : "restored";
}

/// Fetches all review items before acting on any, because each restore may add a new item.
Task<int> resolve_items(Session& session, ServiceClient& client, const ReviewArguments& a) {
  GODWIT_CO_TRY(const ReviewAction action, parse_review_action(a.action));
  GODWIT_CO_TRY(const std::string group, co_await client.group());
  ReviewList list;
  ReviewArguments filter = a;
  if (!a.prefix.empty() && !a.all && a.kind.empty() && action != ReviewAction::retry)
    filter.kind = to_string(ReviewKind::set_aside);
  GODWIT_CO_CHECK(co_await fetch_review(session, client, filter, group, list));
  GODWIT_CO_TRY(ServiceJson chosen, choose_items(list.items, action, a.names));
  if (chosen.empty()) print_text(session, fmt::format("There is nothing to {}.\n", a.action));
  if (list.items.empty() && !a.prefix.empty())
    print_text(session, review_view(list.items, a.prefix));
  int exit_code = list.is_complete ? kDone : kPartial;
  StatusLine line(session);
  for (std::size_t i = 0; i < chosen.size(); ++i) {
    ServiceJson& item = chosen[i];
    if (const std::string why = why_kept(a, item); !why.empty()) {
      item["verdict"] = "kept";
      session.output().line(wants_json(session)
                                ? item.dump()
                                : fmt::format("kept  {}  ({})", text_of(item, "id"), why));
      if (exit_code == kDone) exit_code = kDifferences;
      continue;
    }
    line.draw(fmt::format("{} {} of {}", a.action, i + 1, chosen.size()));
    const auto verdict = co_await resolve_item(client, a, item);
    line.erase();
    if (verdict) {
      item["verdict"] = *verdict;
      session.output().line(
          wants_json(session) ? item.dump() : fmt::format("{}  {}", *verdict, text_of(item, "id")));
      continue;
    }
    if (verdict.error().code() == Code::cancelled) co_return std::unexpected(verdict.error());
    session.output().error(Error(verdict.error()).with_context(item.value("id", "")));
    exit_code = kPartial;
    // Later writes may refer to this write, and a newer version would keep it out of the history.
    if (item.contains("operation") && verdict.error().retry() == Retry::later) break;
  }
  co_return exit_code;
}

Result<void> check_arguments(const ReviewArguments& a) {
  if (a.action == "list") {
    if (a.names.empty()) return {};
    return usage_error("'list' does not accept a key", "filter with --kind, --prefix and --store");
  }
  if ((a.all || !a.prefix.empty()) == !a.names.empty()) {
    return usage_error(fmt::format("'{}' needs either ids or keys, or --all or --prefix", a.action),
                       "godwit review lists the items");
  }
  if (a.action == "overwrite")
    return check_consent(a.yes, a.dry_run, "overwrite replaces newer objects");
  if (a.action != "drop") return {};
  return check_consent(a.yes, a.dry_run,
                       "drop discards archived writes permanently; only for a `removal` item does "
                       "it delete a current object");
}

Task<int> run_review(Session& session, const ReviewArguments& a) {
  GODWIT_CO_CHECK(check_arguments(a));
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  if (a.action == "list") co_return co_await list_review(session, client, a);
  co_return co_await resolve_items(session, client, a);
}

}  // namespace

void add_review_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<ReviewArguments>();
  CLI::App& command = add_service_command(
      app, chosen, a, "review", "resolve set-aside writes, conflicts, dead letters, held removals",
      &run_review);
  std::vector<std::string> actions = enum_names<ReviewAction>();
  actions.insert(actions.begin(), "list");
  command.add_option("ACTION", a->action, "list (default), retry, restore, overwrite or drop")
      ->transform(full_action)
      ->check(CLI::IsMember(actions));
  command.add_option("ITEMS", a->names, "item IDs as printed by list, or keys");
  command.add_flag("--all", a->all, "instead of ITEMS: all items to which the action applies");
  command
      .add_option("--kind", a->kind,
                  "only this kind: set_aside, conflict, dead_letter, removal or no_copy")
      ->check(CLI::IsMember(enum_names<ReviewKind>()));
  command.add_option("--prefix", a->prefix, "only keys with this prefix, such as BUCKET/");
  command.add_flag("--deletes", a->deletes, "also repeat the deletes that were set aside");
  command.add_option("--store", a->store, "only items of this store");
  command.add_option("--group", a->service.group,
                     "group name (default: all groups for list, otherwise the only group)");
  command.add_flag("-n,--dry-run", a->dry_run, "print the actions without executing them");
  command.add_flag("--yes", a->yes, "confirm a drop or an overwrite");
  command.footer(R"(
set_aside    A failover undid a write that may have been acknowledged. restore: repeat the write,
             unless its key has changed. overwrite: repeat it in any case. drop: discard it. With
             --prefix alone, these actions apply to all set-aside writes below the prefix.
conflict     A version lost a conflict. It is kept for `conflict_retention`, or until resolved under
             the `manual` policy. restore: write the version again and archive the current version.
             drop: delete the version permanently.
dead_letter  A store keeps rejecting a write. retry: try the write again now.
removal      An external tool removed more than `max_deletes_per_hour` objects from one store. The
             other stores keep the object. restore: copy it back. drop: remove it from all stores.
no_copy      The last scan could not read a folder or a file. With --kind, also lists symbolic
             links and special files. Fix the cause, and run `godwit jobs sync`.

With a daemon per region, any node lists and resolves the items of all reachable nodes.

Exit codes: 0 success or an empty list, 1 items were listed or kept, 3 a store was unreachable or
some items failed, 4 the item does not exist or the request failed.

Examples:
  godwit review
  godwit review restore reports/may.csv
  godwit review restore --prefix photos/ --dry-run
  godwit review retry --all --store nyc3
  godwit review drop --all --kind removal --dry-run)");
}

}  // namespace godwit::cli
