#include <gtest/gtest.h>

#include <set>

#include "service/api.h"
#include "support/service_fixture.h"

namespace godwit::service {
namespace {

/// A value that an argument or a name in a path cannot have, and how it is refused.
struct Wrong {
  Json value;
  unsigned status;
};

/// By name, wherever it stands: in a path, a query or a body. Whoever adds a name says here, or in
/// kFree, what is wrong for it.
const std::map<std::string, Wrong> kWrong = {
    {"after", {"x", 400}},        {"all", {"x", 400}},         {"at_least", {"x", 400}},
    {"cluster", {"nobody", 404}}, {"dry_run", {"x", 400}},     {"expected", {"x", 400}},
    {"extra", {"x", 400}},        {"file", {"nothing", 404}},  {"force", {"x", 400}},
    {"from", {"nobody", 400}},    {"group", {"nobody", 404}},  {"is_read_replica", {"x", 400}},
    {"job", {"99", 404}},         {"keep", {"x", 400}},        {"merge", {"x", 400}},
    {"key", {"nothing", 404}},    {"kind", {"x", 400}},        {"least", {"x", 400}},
    {"level", {"x", 400}},        {"limit", {"x", 400}},       {"max_delete", {"x", 400}},
    {"mode", {"x", 400}},         {"most", {"x", 400}},        {"patience", {"x", 400}},
    {"preference", {"x", 400}},   {"priority", {"x", 400}},    {"sides", {"x", 400}},
    {"store", {"x", 400}},        {"target", {"nobody", 404}}, {"timeout", {"x", 400}},
    {"to", {"nobody", 404}},      {"writes", {"x", 400}}};
/// Those that may be any text.
const std::set<std::string> kFree = {"name", "prefix", "region", "secret", "start_after"};
/// What the rest of a call has, so that just one thing of it is wrong.
const Json kRight = {{"cluster", "p"},   {"file", "index.html"}, {"group", "g"},   {"job", "1"},
                     {"keep", "target"}, {"key", "k"},           {"kind", "sync"}, {"least", 1},
                     {"name", "n"},      {"store", "c"},         {"target", "b"}};

const char* code_of(unsigned status) {
  switch (status) {
    case 401:
    case 403: return "permission_denied";
    case 404: return "not_found";
    case 413: return "limit_exceeded";
    default: return "invalid_argument";
  }
}

/// One operation of the document.
struct Operation {
  std::string method;
  std::string path;
  Json about;

  [[nodiscard]] std::string role() const { return about["description"]; }
  [[nodiscard]] Json parameters(const std::string& in) const {
    Json found = Json::array();
    for (const Json& each : about.value("parameters", Json::array())) {
      if (each["in"] == in) found.push_back(each["name"]);
    }
    return found;
  }
  /// Of its JSON body; null where it takes none.
  [[nodiscard]] Json schema() const {
    const Json::json_pointer at("/requestBody/content/application~1json/schema");
    return about.contains(at) ? about[at] : Json();
  }
  /// With what is right for every name but one.
  [[nodiscard]] std::string target(const std::string& but = "",
                                   const std::string& value = "") const {
    std::string filled = path;
    for (const std::string name : parameters("path")) {
      const std::string braced = "{" + name + "}";
      filled.replace(filled.find(braced), braced.size(),
                     name == but ? value : kRight[name].get<std::string>());
    }
    return filled;
  }
  [[nodiscard]] std::string body() const {
    const Json known = schema();
    if (known.is_null()) return "";
    Json right = Json::object();
    for (const std::string name : known.value("required", Json::array()))
      right[name] = kRight[name];
    // A key or all of them: one of the two is asked for.
    if (known["properties"].contains("all")) right["all"] = true;
    return right.dump();
  }
};

/// A call that is refused.
struct Refused {
  std::string why;
  std::string target;
  std::string body;
  unsigned status = 400;
  std::string token = "act";
};
using Table = std::vector<Refused>;

void add_callers(const Operation& operation, Table& table) {
  if (operation.role() == "Open to all.") return;
  const std::string target = operation.target();
  table.push_back({"no token", target, operation.body(), 401, ""});
  table.push_back({"a wrong token", target, operation.body(), 401, "wrong"});
  if (operation.role() == "Role: read.") return;
  table.push_back({"a token that may only look", target, operation.body(), 403, "look"});
}

void add_names(const Operation& operation, Table& table) {
  for (const std::string name : operation.parameters("path")) {
    table.push_back({"bad escape in " + name, operation.target(name, "%zz"), operation.body()});
    // What is not there yet is made by a put, and gone already for a removal.
    if (name == "key" && (operation.method == "PUT" || operation.method == "DELETE")) continue;
    const Wrong& wrong = kWrong.at(name);
    table.push_back(
        {"unknown " + name, operation.target(name, wrong.value), operation.body(), wrong.status});
  }
}

void add_queries(const Operation& operation, Table& table) {
  table.push_back({"unknown argument", operation.target() + "?no_such=1", operation.body()});
  for (const std::string name : operation.parameters("query")) {
    if (kFree.contains(name)) continue;
    const Wrong& wrong = kWrong.at(name);
    table.push_back({"wrong " + name,
                     operation.target() + "?" + name + "=" + wrong.value.get<std::string>(),
                     operation.body(), wrong.status});
  }
}

void add_bodies(const Operation& operation, Table& table) {
  if (!operation.about.contains("requestBody")) return;
  const std::string target = operation.target();
  table.push_back({"huge body", target, std::string((1 << 20) + 1, 'x'), 413});
  const Json schema = operation.schema();
  if (schema.is_null()) return;
  table.push_back({"half a body", target, "{\"a\":"});
  table.push_back({"a list", target, "[]"});
  table.push_back({"unknown field", target, "{\"no_such\":1}"});
  const Json right = Json::parse(operation.body());
  for (const std::string name : schema.value("required", Json::array())) {
    Json less = right;
    less.erase(name);
    table.push_back({"missing " + name, target, less.dump()});
  }
  for (const auto& [name, property] : schema["properties"].items()) {
    Json other = right;
    other[name] = Json::array();
    table.push_back({"a list as " + name, target, other.dump()});
    if (kFree.contains(name)) continue;
    const Wrong& wrong = kWrong.at(name);
    other = right;
    other[name] = wrong.value;
    if (name == "key") other.erase("all");
    table.push_back({"wrong " + name, target, other.dump(), wrong.status});
  }
}

class RoutesTest : public ServiceTest {
 protected:
  void expect_refusal(const Operation& operation, const Refused& refused) {
    token = refused.token;
    const Told told = ask(operation.method, refused.target, refused.body);
    const std::string where =
        operation.method + " " + refused.target + ": " + refused.why + "\n" + told.body;
    EXPECT_EQ(told.status, refused.status) << where;
    if (operation.method == "HEAD") return;
    const Json json = told.json();
    ASSERT_TRUE(json.is_object() && json.contains("error")) << where;
    EXPECT_EQ(json["error"]["code"], code_of(refused.status)) << where;
    EXPECT_FALSE(json["error"]["message"].get<std::string>().empty()) << where;
    EXPECT_FALSE(json["request_id"].get<std::string>().empty()) << where;
  }
};

TEST_F(RoutesTest, every_route_of_the_document_refuses_wrong_callers_names_arguments_and_bodies) {
  api = "read_token = \"look\"\noperate_token = \"act\"\nmax_body = \"1MiB\"\n";
  group = "detect_changes = \"webhook\"\n";
  open();
  token = "act";
  ASSERT_EQ(ask("PUT", "/api/v1/groups/g/objects/k?mode=sync", "1").status, 200U);
  const Json document = ask("GET", "/api/v1/openapi.json").json();
  std::size_t operations = 0;
  for (const auto& [path, methods] : document["paths"].items()) {
    for (const auto& [method, about] : methods.items()) {
      ++operations;
      Operation operation{.method = method, .path = path, .about = about};
      std::ranges::transform(method, operation.method.begin(),
                             [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
      Table table;
      for (const auto add : {add_callers, add_names, add_queries, add_bodies}) {
        add(operation, table);
      }
      for (const Refused& refused : table) expect_refusal(operation, refused);
    }
    const Operation any{.method = "PATCH", .path = path, .about = methods.begin().value()};
    expect_refusal(any, {"unknown method", any.target(), "", 405});
  }
  EXPECT_EQ(operations, routes().size());
  EXPECT_EQ(ask("GET", "/api/v1/jobs").json()["jobs"].size(), 0U) << "nothing was begun";
}

/// Calls that succeed. What they are answered ServiceTest holds against the document.
class AnswersTest : public ServiceTest {
 protected:
  Told succeed(const std::string& method, const std::string& path, const std::string& body = "") {
    Told told = ask(method, path, body);
    EXPECT_EQ(told.status / 100, 2U) << method << " " << path << ": " << told.body;
    for (const Route& route : routes()) {
      const auto names = match(route.path, path);
      if (route.method == method && names && *names) succeeded_.insert(&route);
    }
    return told;
  }
  void refuse_clients(const std::string& port) {
    EXPECT_EQ(ask("GET", "/api/v1/postgres/p/" + port).status, 503U);
    const auto& all = routes();
    succeeded_.insert(&*std::ranges::find(all, "/api/v1/postgres/{cluster}/" + port, &Route::path));
  }
  void look(const std::string& below, const std::vector<std::string>& paths) {
    for (const std::string& path : paths) succeed("GET", below + path);
  }
  /// The name of the one object that `store` keeps, as a body.
  std::string rescued(const std::string& store) {
    const Json kept = succeed("GET", at + "/targets/" + store + "/rescued").json()["rescued"];
    return Json{{"name", kept.at(0)["name"]}}.dump();
  }
  /// One of each kind, to its end.
  void do_jobs() {
    const auto ended = [](const Json& json) { return json["state"] != "running"; };
    const std::vector<std::string> orders = {
        R"({"kind": "verify", "target": "b"})", R"({"kind": "repair", "target": "b"})",
        R"({"kind": "sync", "target": "b"})", R"({"kind": "sync"})", R"({"kind": "drill"})"};
    for (const std::string& order : orders) {
      const Told begun = succeed("POST", at + "/jobs", order);
      ASSERT_TRUE(soon(std::string(begun.headers.find("Location").value_or("")), ended)) << order;
    }
    look("/api/v1/jobs", {"", "/1"});
  }
  /// One that does not end by itself, since a store is gone.
  void cancel_job() {
    lose("b");
    const Told begun = succeed("POST", at + "/jobs", R"({"kind": "drill", "timeout": "1h"})");
    succeed("DELETE", std::string(begun.headers.find("Location").value_or("")));
  }

  const std::string at = "/api/v1/groups/g";
  std::set<const Route*> succeeded_;
};

TEST_F(AnswersTest, every_route_answers_what_the_document_says) {
  group = "detect_changes = \"webhook\"\nconflict_resolution = \"manual\"\n";
  more = "[postgres.p]\nservers = \"127.0.0.1:1\"\netcd = \"http://127.0.0.1:1\"\n";
  open();
  look("", {"/", "/dashboard/app.js", "/healthz", "/readyz", "/metrics"});
  look("/api/v1", {"/openapi.json", "/role", "/doctor", "/groups"});
  succeed("POST", "/api/v1/doctor");
  succeed("POST", "/api/v1/reload");
  write("b/k", "theirs");
  succeed("PUT", at + "/objects/k", "ours");
  ASSERT_TRUE(soon(at, [](const Json& json) { return json["targets"][0]["dead_letters"] == 1; }));
  look(at, {"", "/metrics", "/replication", "/kpis", "/history", "/events", "/objects",
            "/objects/k", "/conflicts", "/targets/b/dead-letters"});
  succeed("HEAD", at + "/objects/k");
  succeed("POST", at + "/targets/b/dead-letters/redrive", R"({"all": true})");
  succeed("POST", at + "/conflicts/resolve", R"({"target": "b", "key": "k", "keep": "primary"})");
  ASSERT_TRUE(settled());
  succeed("POST", at + "/targets/b/rescued/restore", rescued("b"));
  succeed("POST", at + "/targets/a/rescued/drop", rescued("a"));
  succeed("POST", at + "/replicate", R"({"key": "k"})");
  succeed("POST", at + "/hooks/s3", R"({"Event": "s3:TestEvent"})");
  succeed("DELETE", at + "/objects/k");
  succeed("POST", at + "/targets/b/pause");
  succeed("POST", at + "/targets/b/resume");
  succeed("PUT", at + "/targets/b/workers", R"({"least": 3})");
  succeed("DELETE", at + "/targets/c");
  succeed("POST", at + "/targets", R"({"store": "c"})");
  ASSERT_TRUE(settled());
  do_jobs();
  look("/primary/g", {"/a"});
  look("/api/v1/postgres", {"", "/p", "/p/events"});
  // Nobody is there.
  for (const std::string port : {"read-write", "read-only"}) refuse_clients(port);
  succeed("POST", at + "/failover/pause");
  succeed("POST", at + "/failover/resume");
  succeed("POST", at + "/failover");
  succeed("POST", at + "/switchover", R"({"to": "b", "dry_run": false})");
  succeed("POST", at + "/failback", R"({"dry_run": false})");
  cancel_job();
  for (const Route& route : routes()) {
    // One that never ends has a test of its own.
    const bool streams = route.answer == "text/event-stream";
    EXPECT_TRUE(streams || succeeded_.contains(&route)) << route.method << " " << route.path;
  }
  const std::string document = openapi();
  for (const Schema& schema : schemas()) {
    const std::string named = "/schemas/" + std::string(schema.name) + "\"";
    EXPECT_NE(document.find(named), std::string::npos) << "nobody answers a " << schema.name;
  }
}

}  // namespace
}  // namespace godwit::service
