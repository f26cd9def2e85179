#include "gateway/calls/token_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "gateway/calls/call.h"

namespace godwit::gateway {
namespace {

constexpr S3Code kInvalidAction{400, "InvalidAction"};
constexpr S3Code kValidationError{400, "ValidationError"};
constexpr std::string_view kStsNamespace = "https://sts.amazonaws.com/doc/2011-06-15/";
constexpr Bytes kMaxStsBody = 32 * kKiB;

bool is_session_name(std::string_view name) {
  return name.size() <= 64 && std::ranges::all_of(name, [](unsigned char c) {
           return std::isalnum(c) != 0 ||
                  std::string_view("_+=,.@-").contains(static_cast<char>(c));
         });
}

/// Returns ID from "arn:aws:iam::ACCOUNT:role/ID", or "" for any other text.
std::string role_in(const std::string& arn) {
  constexpr std::string_view kRole = ":role/";
  return arn.contains(kRole) ? arn.substr(arn.find(kRole) + kRole.size()) : "";
}

/// Returns true for a parameter that could limit the credentials only through a trust policy or a
/// condition key, neither of which godwit has.
bool is_inert_sts_parameter(const Query::value_type& parameter) {
  constexpr std::array kNames{"ExternalId",        "ProviderId", "SourceIdentity",        "Tags",
                              "TransitiveTagKeys", "Version",    "WebIdentityAccessToken"};
  const auto& [name, value] = parameter;
  return std::ranges::count(kNames, name.substr(0, name.find('.'))) > 0 ||
         (value.empty() && (name.starts_with("Role") || name == "PolicyArns"));
}

}  // namespace

bool is_sts_request(const http::RequestHead& head, std::string_view domain) {
  if (head.method != "POST" || (head.target != "/" && !head.target.starts_with("/?"))) return false;
  return std::ranges::all_of(std::array{"Host", "X-Forwarded-Host"}, [&](const char* header) {
    std::string_view hosts = head.headers.find(header).value_or("");
    const S3Result<Request> request = parse_request(head, take_until(hosts, ','), domain);
    return request && request->bucket.empty();
  });
}

S3Result<RoleRequest> RoleRequest::parse(std::string_view form) {
  GODWIT_TRY(Query parameters, parse_query(form));
  std::erase_if(parameters, is_inert_sts_parameter);
  for (const auto& [name, value] : parameters) {
    if (value.empty())
      return refuse(kValidationError, fmt::format("'{}' is empty", name.substr(0, 64)));
  }
  const auto take = [&](const char* name, const char* fallback = "") {
    const auto entry = parameters.extract(name);
    return entry ? entry.mapped() : std::string(fallback);
  };
  RoleRequest request{.action = take("Action"),
                      .role = role_in(take("RoleArn")),
                      .session_name = take("RoleSessionName", "unnamed"),
                      .policy = take("Policy")};
  if (request.action == "AssumeRoleWithWebIdentity") {
    request.identity_token = take("WebIdentityToken");
    if (request.identity_token.empty())
      return refuse(kValidationError, "WebIdentityToken is missing");
  } else if (request.action != "AssumeRole") {
    return refuse(kInvalidAction, "Action must be AssumeRole or AssumeRoleWithWebIdentity");
  }
  const int seconds = parse_integer<int>(take("DurationSeconds", "3600")).value_or(0);
  if (seconds < 900 || seconds > 43'200)
    return refuse(kValidationError, "DurationSeconds must be from 900 to 43200");
  request.duration = std::chrono::seconds(seconds);
  if (!is_session_name(request.session_name))
    return refuse(kValidationError, "RoleSessionName may have 64 letters, digits and _+=,.@-");
  if (parameters.empty()) return request;
  return refuse(kValidationError, fmt::format("godwit does not support the parameter '{}'",
                                              parameters.begin()->first.substr(0, 64)));
}

/// A request whose sender is entitled to the key `parent`.
struct TokenService::Applicant {
  RoleRequest request;
  std::shared_ptr<const AccessKey> parent;
  identity::Person person;
  std::string subject;  ///< of the identity token, if any
};

/// Returns true if `role` is certain to name no access key. SDKs require a RoleArn, so programs for
/// MinIO invent one.
bool TokenService::is_placeholder(const std::string& role) {
  return role.empty() || (registry_.keys().is_loaded() && !authenticator_().permanent_key(role));
}

S3Result<void> TokenService::check_signature(const http::RequestHead& head, std::string_view body,
                                             Applicant& applicant) {
  const auto check = [&](const char* header) -> S3Result<Authenticated> {
    std::string_view hosts = head.headers.find(header).value_or("");
    GODWIT_TRY(Request request, parse_request(head, take_until(hosts, ','), ""));
    return authenticator_().check_sts(std::move(request), body, world_.wall_now());
  };
  S3Result<Authenticated> signer = check("Host");
  if (!signer && head.headers.find("X-Forwarded-Host")) signer = check("X-Forwarded-Host");
  GODWIT_CHECK(signer);
  // A session could otherwise shed its policy, and renew itself forever.
  if (!signer->key->person.empty())
    return refuse(kAccessDenied, "temporary credentials cannot call AssumeRole");
  if (applicant.request.role != signer->key->id && !is_placeholder(applicant.request.role))
    return refuse(kAccessDenied, "this key can assume only arn:aws:iam:::role/" + signer->key->id);
  applicant.parent = signer->key;
  applicant.person.name = "session " + applicant.request.session_name;
  return {};
}

S3Task<void> TokenService::check_identity(const Context& context, Applicant& applicant,
                                          AccessRecord& record) {
  GODWIT_CO_TRY(const auto token, identity::Jwt::parse(applicant.request.identity_token));
  const auto found = providers_.find(identity::claim_of(token.claims, "iss"));
  if (found == providers_.end()) co_return identity::untrusted_token();
  const identity::Provider provider = found->second;  // a reload may replace `providers_`
  GODWIT_CO_TRY(applicant.person, co_await client_.verify(context, provider, token));
  applicant.subject = identity::claim_of(token.claims, "sub");
  record.person = applicant.person.name;
  std::vector<std::string> keys = applicant.person.keys(providers_);
  const std::string& role = applicant.request.role;
  if (!role.empty() && !registry_.keys().is_configured(role))
    GODWIT_CO_CHECK(co_await registry_.keys().wait_until_loaded());
  if (std::ranges::count(keys, role) > 0 || !is_placeholder(role))
    std::erase_if(keys, [&](const std::string& id) { return id != role; });
  if (keys.empty())
    co_return refuse(kAccessDenied, "no grant in [identity] gives the token this role" +
                                        applicant.person.missing_claims_note());
  if (keys.size() > 1)
    co_return refuse(kValidationError, "the token has several roles: set RoleArn");
  if (!registry_.keys().is_configured(keys[0]))
    GODWIT_CO_CHECK(co_await registry_.keys().wait_until_loaded());
  applicant.parent = authenticator_().permanent_key(keys[0]);
  if (applicant.parent) co_return S3Result<void>();
  co_return refuse(kAccessDenied,
                   fmt::format("the role's access key '{}' does not exist", keys[0]));
}

S3Task<TokenService::Applicant> TokenService::identify(http::Exchange& exchange,
                                                       AccessRecord& record) {
  if (registry_.config().cluster_secret.empty())
    co_return refuse(kNotImplemented, "temporary credentials need cluster_secret in [node]");
  const Result<std::string> body = co_await exchange.read_body(kMaxStsBody);
  if (!body) co_return refuse(kValidationError, "the body is incomplete, or exceeds 32 KiB");
  const http::RequestHead& head = exchange.head();
  const std::string query = head.target == "/" ? "" : head.target.substr(2);
  Applicant applicant;
  GODWIT_CO_TRY(applicant.request, RoleRequest::parse(query + "&" + *body));
  record.operation = applicant.request.action;
  if (!applicant.request.identity_token.empty()) {
    const Context context = Context(world_).with_cancel(exchange.stopping());
    GODWIT_CO_CHECK(co_await check_identity(context, applicant, record));
  } else if (!check_signature(head, *body, applicant)) {
    GODWIT_CO_CHECK(co_await registry_.keys().wait_until_loaded());
    GODWIT_CO_CHECK(check_signature(head, *body, applicant));
  }
  record.key = applicant.parent->id;
  record.person = applicant.person.name;
  co_return applicant;
}

S3Task<std::string> TokenService::assume_role(http::Exchange& exchange, AccessRecord& record) {
  const S3Result<Applicant> applicant = co_await identify(exchange, record);
  const http::Login login =
      applicant ? http::Login{.client = record.key} : failed_login(applicant.error());
  const Result<void> logged_in = co_await exchange.log_in(login);
  GODWIT_CO_CHECK(applicant);
  if (!logged_in) co_return refuse(kSlowDown, logged_in.error().message());
  const RoleRequest& request = applicant->request;
  const identity::SessionTerms terms{applicant->person, world_.wall_now() + request.duration,
                                     request.policy};
  GODWIT_CO_TRY(const auto issued,
                identity::issue_credentials(world_, registry_.config().cluster_secret,
                                            *applicant->parent, terms));
  const std::string root = request.action + "Response";
  const std::string result = request.action + "Result";
  XmlWriter xml(root, kStsNamespace);
  xml.open(result).open("Credentials").add("AccessKeyId", issued.id);
  xml.add("SecretAccessKey", issued.secret).add("SessionToken", issued.token);
  xml.add("Expiration", format_time("%Y-%m-%dT%H:%M:%SZ", terms.expires)).close();
  if (!applicant->subject.empty()) xml.add("SubjectFromWebIdentityToken", applicant->subject);
  xml.open("AssumedRoleUser").add("AssumedRoleId", record.key + ":" + request.session_name);
  xml.add("Arn", fmt::format("arn:aws:sts:::assumed-role/{}/{}", record.key, request.session_name));
  xml.close().close().open("ResponseMetadata").add("RequestId", record.request_id);
  co_return xml.finish();
}

asio::awaitable<http::ServerResponse> TokenService::serve(http::Exchange& exchange,
                                                          AccessRecord& record) {
  const std::string& id = record.request_id;
  const S3Result<std::string> document = co_await assume_role(exchange, record);
  if (document) co_return with_document(new_response(world_, id), *document);
  const S3Error& error = document.error();
  record.error = error.code.name;
  co_return with_document(
      new_response(world_, id, error.code.status),
      fmt::format(R"(<ErrorResponse xmlns="{}">{}<RequestId>{}</RequestId></ErrorResponse>)",
                  kStsNamespace, error_document(error, id), id));
}

}  // namespace godwit::gateway
