#include <cstdint>

#include "gateway/protocol/auth.h"
#include "objects/acl.h"
#include "objects/cors.h"
#include "objects/policy.h"
#include "support/must.h"

/// Parses the input as CORS rules, an ACL, a bucket policy, a form and a form's policy. Checks that
/// stored documents stay readable, and that no input gives an anonymous client control.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::gateway;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto stored = normalize_cors(text, "data")) {
    const auto cors = CorsRules::parse(*stored);
    must(cors && cors->find("https://a.example.com", "PATCH", "a, b") == nullptr);
  }
  if (const auto acl = parse_acl_document(text))
    must(parse_acl_document(acl_document(*acl)).value() == *acl);
  if (const auto policy = BucketPolicy::parse(text, "data")) {
    for (const Action& action : kActions) {
      const bool is_allowed = policy->evaluate("(anonymous)", action, "a") == PolicyEffect::allow;
      must(!is_allowed || (policy->is_public() && action.right != Right::own));
    }
  }
  if (const auto form = Form::parse("multipart/form-data; boundary=b", text)) {
    const AccessKey key{"key", "secret"};
    Authenticator authenticator({key});
    must(form->file_offset <= size && !authenticator.check_form(*form, WallTime()));
    const auto put = form->to_put({});
    must(!put || (!put->key.empty() && !put->headers.find("x-amz-copy-source")));
  }
  Form form;
  form.fields = {{"key", "a"}, {"policy", to_base64(as_bytes(text))}};
  must(form.check_policy("data", WallTime()).value_or(SizeRange()).max <= SizeRange().max);
  return 0;
}
