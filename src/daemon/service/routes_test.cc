#include <gtest/gtest.h>

#include <set>

#include "daemon/service/api.h"
#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

/// An invalid value of an argument or path parameter, and the expected rejection.
struct InvalidValue {
  Json value;
  unsigned status;
};

/// Invalid values by name, whether in a path, a query or a body. Every new parameter must be
/// listed here or in kFree.
const std::map<std::string, InvalidValue> kInvalid = {{"after", {"x", 400}},
                                                      {"access_key", {"nobody", 404}},
                                                      {"abandon", {"x", 400}},
                                                      {"accept", {"x", 400}},
                                                      {"action", {"x", 400}},
                                                      {"bucket", {"nothing", 404}},
                                                      {"enabled", {"x", 400}},
                                                      {"endpoint", {"x", 400}},
                                                      {"expires", {"x", 400}},
                                                      {"max_bytes", {"x", 400}},
                                                      {"max_objects", {"x", 400}},
                                                      {"pattern", {"x", 400}},
                                                      {"rights", {"x", 400}},
                                                      {"at", {"x", 400}},
                                                      {"at_least", {"x", 400}},
                                                      {"before", {"x", 400}},
                                                      {"cluster", {"nobody", 404}},
                                                      {"discard", {"x", 400}},
                                                      {"document", {"x", 400}},
                                                      {"setting", {"nothing", 404}},
                                                      {"tagging", {"x", 400}},
                                                      {"with", {"nobody", 400}},
                                                      {"dry_run", {"x", 400}},
                                                      {"expected", {"x", 400}},
                                                      {"extra", {"x", 400}},
                                                      {"file", {"nothing", 404}},
                                                      {"id", {"dead_letter/b/nothing", 404}},
                                                      {"from", {"nobody", 400}},
                                                      {"group", {"nobody", 404}},
                                                      {"is_read_replica", {"x", 400}},
                                                      {"imported_policy", {"x", 400}},
                                                      {"issuer", {"x", 404}},
                                                      {"ticket", {"x", 403}},
                                                      {"token", {"x", 403}},
                                                      {"job", {"99", 404}},
                                                      {"merge", {"x", 400}},
                                                      {"key", {"nothing", 404}},
                                                      {"kind", {"x", 400}},
                                                      {"level", {"x", 400}},
                                                      {"limit", {"x", 400}},
                                                      {"location", {"x", 400}},
                                                      {"max_delete", {"x", 400}},
                                                      {"mode", {"x", 400}},
                                                      {"shard", {"x", 400}},
                                                      {"max_wait", {"x", 400}},
                                                      {"preference", {"x", 400}},
                                                      {"priority", {"x", 400}},
                                                      {"recursive", {"x", 400}},
                                                      {"remove_newer", {"x", 400}},
                                                      {"since", {"x", 400}},
                                                      {"slow", {"x", 400}},
                                                      {"slower_than", {"x", 400}},
                                                      {"failed", {"x", 400}},
                                                      {"until", {"x", 400}},
                                                      {"store", {"x", 400}},
                                                      {"target", {"nobody", 404}},
                                                      {"timeout", {"x", 400}},
                                                      {"to", {"nobody", 404}},
                                                      {"workers", {"x", 400}},
                                                      {"writes", {"x", 400}}};
/// Parameters that accept any string.
const std::set<std::string> kFree = {"delimiter", "name",         "prefix",  "region",
                                     "secret",    "start_after",  "version", "code",
                                     "iss",       "redirect_uri", "state"};
/// Valid values for the other parameters, so that a request has exactly one error.
const Json kValid = {{"cluster", "p"},
                     {"file", "index.html"},
                     {"group", "g"},
                     {"job", "1"},
                     {"call", "greet"},
                     {"code", "c"},
                     {"issuer", "i"},
                     {"redirect_uri", "r"},
                     {"state", "s"},
                     {"ticket", "t"},
                     {"token", "t"},
                     {"action", "retry"},
                     {"id", "dead_letter/b/k"},
                     {"key", "k"},
                     {"kind", "sync"},
                     {"workers", 1},
                     {"store", "c"},
                     {"target", "b"},
                     {"upload", "ended"},
                     {"before", "1h"},
                     {"bucket", "all"},
                     {"access_key", "app"},
                     {"name", "new"},
                     {"pattern", "all"},
                     {"rights", "read"},
                     {"enabled", true},
                     {"prefix", "k"},
                     {"setting", "acl"},
                     {"document", "private"},
                     {"tagging", "<Tagging><TagSet/></Tagging>"}};

const std::string kClusterSecret = "cluster_secret = \"0123456789abcdef\"\n";
const std::string kS3Section = "[s3]\nlisten = \"127.0.0.1:0\"\n";

const char* code_of(unsigned status) {
  switch (status) {
    case 401:
    case 403: return "permission_denied";
    case 404: return "not_found";
    case 413: return "limit_exceeded";
    default: return "invalid_argument";
  }
}

/// One operation of the OpenAPI document.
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
  [[nodiscard]] bool needs_key() const {
    const Json names = parameters("query");
    return !names.empty() && names.front() == "key";
  }
  /// The schema of the JSON body; null if the operation takes no JSON body.
  [[nodiscard]] Json schema() const {
    const Json::json_pointer at("/requestBody/content/application~1json/schema");
    return about.contains(at) ? about[at] : Json();
  }
  /// Returns the request URL, with `value` for the parameter `but` and valid values for the rest.
  [[nodiscard]] std::string target(const std::string& but = "",
                                   const std::string& value = "") const {
    std::string filled = path;
    for (const std::string name : parameters("path")) {
      const std::string braced = "{" + name + "}";
      filled.replace(filled.find(braced), braced.size(),
                     name == but ? value : kValid[name].get<std::string>());
    }
    return filled;
  }
  [[nodiscard]] std::string body() const {
    const Json known = schema();
    if (known.is_null()) return "";
    Json right = Json::object();
    for (const std::string name : known.value("required", Json::array()))
      right[name] = kValid[name];
    // A restore needs a key and a time. The schema marks neither required: both have alternatives.
    if (known["properties"].contains("at")) right.update({{"key", "k"}, {"at", "0s"}});
    return right.dump();
  }
};

/// A request that must be rejected.
struct Refused {
  std::string why;
  std::string target;
  std::string body;
  unsigned status = 400;
  std::string token = "the-operate-token";
};
using Table = std::vector<Refused>;

void add_callers(const Operation& operation, Table& table) {
  if (operation.role() == "No token required.") return;
  const std::string target = operation.target();
  table.push_back({"no token", target, operation.body(), 401, ""});
  table.push_back({"a wrong token", target, operation.body(), 401, "wrong"});
  if (operation.role() == "Role: read." || operation.role() == "Role: metrics or read.") return;
  table.push_back({"a read-only token", target, operation.body(), 403, "the-reading-token"});
}

void add_names(const Operation& operation, Table& table) {
  for (const std::string name : operation.parameters("path")) {
    table.push_back({"bad escape in " + name, operation.target(name, "%zz"), operation.body()});
    // A PUT creates a missing key, and a DELETE of a missing key succeeds.
    if (name == "key" && (operation.method == "PUT" || operation.method == "DELETE")) continue;
    if (name == "upload") continue;                          // aborting is idempotent
    if (name == "call") continue;                            // the error is a frame of the body
    if (operation.path.ends_with("/credentials")) continue;  // the login is checked first
    const InvalidValue& wrong = kInvalid.at(name);
    const std::string query = operation.needs_key() ? "?key=k" : "";
    table.push_back({"unknown " + name, operation.target(name, wrong.value) + query,
                     operation.body(), wrong.status});
  }
}

void add_queries(const Operation& operation, Table& table) {
  table.push_back({"unknown argument", operation.target() + "?no_such=1", operation.body()});
  for (const std::string name : operation.parameters("query")) {
    if (kFree.contains(name)) continue;
    // An unknown key has an empty version list.
    if (name == "key") continue;
    if (name == "access_key") continue;  // the audit log also has keys that no longer exist
    InvalidValue wrong = kInvalid.at(name);
    // In a query, `store` and `at` name a member of the group, so an unknown name yields 404.
    if (name == "store" || name == "at") wrong.status = 404;
    table.push_back({"wrong " + name,
                     operation.target() + (operation.needs_key() ? "?key=k&" : "?") + name + "=" +
                         wrong.value.get<std::string>(),
                     operation.body(), wrong.status});
  }
}

void add_bodies(const Operation& operation, Table& table) {
  if (!operation.about.contains("requestBody")) return;
  const std::string target = operation.target();
  if (!operation.path.ends_with("{key}") && !operation.path.ends_with("{call}"))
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
    const InvalidValue& wrong = kInvalid.at(name);
    other = right;
    other[name] = wrong.value;
    table.push_back({"wrong " + name, target, other.dump(), wrong.status});
  }
}

class RoutesTest : public ServiceTest {
 protected:
  void expect_refusal(const Operation& operation, const Refused& refused) {
    token = refused.token;
    const Response got = ask(operation.method, refused.target, refused.body);
    const std::string where =
        operation.method + " " + refused.target + ": " + refused.why + "\n" + got.body;
    EXPECT_EQ(got.status, refused.status) << where;
    if (operation.method == "HEAD") return;
    const Json json = got.json();
    ASSERT_TRUE(json.is_object() && json.contains("error")) << where;
    EXPECT_EQ(json["error"]["code"], code_of(refused.status)) << where;
    EXPECT_FALSE(json["error"]["message"].get<std::string>().empty()) << where;
    EXPECT_FALSE(json["request_id"].get<std::string>().empty()) << where;
  }
};

TEST_F(RoutesTest, every_route_of_the_document_refuses_wrong_callers_names_arguments_and_bodies) {
  api = "read_token = \"the-reading-token\"\noperate_token = \"the-operate-token\"\n";
  group = "detect_changes = \"webhook\"\nkeep_versions = \"1h\"\n";
  node_settings = kClusterSecret;
  more = kS3Section + "buckets.all.group = \"g\"\n";
  open();
  token = "the-operate-token";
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
  EXPECT_EQ(ask("GET", "/api/v1/jobs").json()["jobs"].size(), 0U) << "no job was started";
}

/// Sends valid requests. ServiceTest validates each response against the OpenAPI document.
class ResponsesTest : public ServiceTest {
 protected:
  Response succeed(const std::string& method, const std::string& path,
                   const std::string& body = "") {
    Response got = ask(method, path, body);
    EXPECT_EQ(got.status / 100, 2U) << method << " " << path << ": " << got.body;
    for (const Route& route : routes()) {
      const auto names = match(route.path, path.substr(0, path.find('?')));
      if (route.method == method && names && *names) succeeded_.insert(&route);
    }
    return got;
  }
  void get_all(const std::string& below, const std::vector<std::string>& paths) {
    for (const std::string& path : paths) succeed("GET", below + path);
  }
  void manage_buckets_and_keys() {
    const std::string grant = R"({"pattern": "photos", "rights": "read,list"})";
    succeed("POST", "/api/v1/buckets", R"({"name": "photos"})");
    succeed("POST", "/api/v1/buckets/photos/quota", R"({"max_objects": 5})");
    succeed("POST", "/api/v1/buckets/photos/import", R"({"accept": true})");
    succeed("POST", "/api/v1/keys", R"({"name": "app"})");
    succeed("POST", "/api/v1/keys/app/allow", grant);
    succeed("PUT", kGroup + "/objects/photos/k", "1");
    succeed("POST", kGroup + "/calls/greet", "no frame");
    succeed("POST", kGroup + "/links", R"({"key": "photos/k"})");
    get_all("/api/v1", {"/buckets", "/buckets/photos", "/keys", "/groups/g/usage"});
    succeed("POST", "/api/v1/buckets/photos/object-tags",
            R"({"key": "k", "tagging": "<Tagging><TagSet/></Tagging>"})");
    succeed("POST", "/api/v1/buckets/photos/settings/acl", R"({"document": "public-read"})");
    get_all("/api/v1", {"/buckets/photos/object-tags?key=k", "/node"});
    succeed("DELETE", "/api/v1/buckets/photos/settings/acl");
    succeed("DELETE", kGroup + "/objects/photos/k");
    succeed("POST", "/api/v1/keys/app/deny", grant);
    succeed("DELETE", "/api/v1/keys/app");
    succeed("DELETE", "/api/v1/buckets/photos");
    succeed("POST", "/api/v1/buckets", R"({"name": "docs"})");
    succeed("POST", "/api/v1/buckets/docs/versioning", R"({"enabled": true})");
    EXPECT_EQ(succeed("GET", "/api/v1/buckets/docs/settings").json()["versioning"], "enabled");
    succeed("GET", kGroup + "/uploads");
    succeed("DELETE", kGroup + "/uploads/ended");
    get_all(kGroup, {"/deleted", "/locations?key=k", "/audit", "/audit?limit=1"});
    succeed("POST", kGroup + "/undelete", R"({"prefix": "", "since": "1h"})");
  }
  /// Runs one job of each kind to completion.
  void do_jobs() {
    const std::vector<std::string> jobs = {
        R"({"kind": "verify", "target": "b"})", R"({"kind": "repair", "target": "b"})",
        R"({"kind": "sync", "target": "b"})", R"({"kind": "sync"})", R"({"kind": "drill"})"};
    for (const std::string& body : jobs) {
      const Response begun = succeed("POST", kGroup + "/jobs", body);
      wait_for_job(std::string(begun.headers.find("Location").value_or("")));
    }
    get_all("/api/v1/jobs", {"", "/1"});
  }
  /// Tests cancellation, with a job that cannot finish because a store is unreachable.
  void cancel_job() {
    lose("b");
    const Response begun =
        succeed("POST", kGroup + "/jobs", R"({"kind": "drill", "timeout": "1h"})");
    succeed("DELETE", std::string(begun.headers.find("Location").value_or("")));
  }

  std::set<const Route*> succeeded_;
};

TEST_F(ResponsesTest, every_response_matches_the_openapi_document) {
  group =
      "detect_changes = \"webhook\"\nconflict_resolution = \"manual\"\nkeep_versions = \"1h\"\n";
  more = kS3Section + "new_buckets_in = \"g\"\n";
  node_settings = kClusterSecret;
  token = "the-operate-token";
  api = "operate_token = \"the-operate-token\"\n";
  open_until_ready();
  get_all("", {"/", "/console/app.js", "/healthz", "/readyz", "/metrics"});
  get_all("/api/v1", {"/openapi.json", "/role", "/login", "/doctor", "/groups"});
  succeed("POST", "/api/v1/doctor");
  succeed("POST", "/api/v1/reload");
  write("b/k", "theirs");
  succeed("PUT", kGroup + "/objects/k", "ours");
  const Json conflicts = review_items(1);
  get_all(kGroup, {"", "/metrics", "/replication", "/kpis", "/history", "/events", "/objects",
                   "/objects/k", "/review"});
  succeed("HEAD", kGroup + "/objects/k");
  const Json body{{"id", conflicts.at(0)["id"]}, {"action", "restore"}};
  succeed("POST", kGroup + "/review/resolve", body.dump());
  succeed("GET", kGroup + "/versions?key=k");
  succeed("POST", kGroup + "/restore", R"({"prefix": "", "at": "1m", "remove_newer": true})");
  succeed("POST", kGroup + "/purge", R"({"before": "1m"})");
  succeed("POST", kGroup + "/replicate", R"({"key": "k"})");
  succeed("POST", kGroup + "/hooks/s3", R"({"Event": "s3:TestEvent"})");
  succeed("DELETE", kGroup + "/objects/k");
  succeed("POST", kGroup + "/targets/b/pause");
  succeed("POST", kGroup + "/targets/b/resume");
  succeed("PUT", kGroup + "/targets/b/workers", R"({"workers": 3})");
  succeed("POST", kGroup + "/targets/b/replace");
  succeed("DELETE", kGroup + "/targets/c");
  succeed("POST", kGroup + "/targets", R"({"store": "c"})");
  ASSERT_TRUE(settled());
  do_jobs();
  manage_buckets_and_keys();
  succeed("POST", "/api/v1/reencrypt", R"({"discard": false})");
  get_all("/primary/g", {"/a"});
  succeed("POST", kGroup + "/failover/pause");
  succeed("POST", kGroup + "/failover/resume");
  succeed("POST", kGroup + "/failover/resume-writes");
  succeed("POST", kGroup + "/failover");
  succeed("POST", kGroup + "/switchover", R"({"to": "b", "dry_run": false})");
  succeed("POST", kGroup + "/failback", R"({"dry_run": false})");
  cancel_job();
  for (const Route& route : routes()) {
    // These routes need an identity provider; see tests/e2e/test_identity.py.
    if (route.access == Access::open && route.method == "POST") continue;
    // The endless event stream has its own test.
    const bool streams = route.response == "text/event-stream";
    EXPECT_TRUE(streams || succeeded_.contains(&route)) << route.method << " " << route.path;
  }
  const std::string document = openapi();
  for (const Schema& schema : schemas()) {
    const std::string named = "/schemas/" + std::string(schema.name) + "\"";
    EXPECT_NE(document.find(named), std::string::npos)
        << "no route returns the schema " << schema.name;
  }
}

}  // namespace
}  // namespace godwit::daemon
