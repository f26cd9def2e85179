#include <memory>

#include "base/duration.h"
#include "cli/group_store.h"
#include "cli/service_command.h"
#include "store/s3/s3_store.h"

namespace godwit::cli {
namespace {

struct LinkArguments {
  ServiceOptions service;
  std::string location;
  std::string expires = "1h";
  std::string access_key;
  std::string endpoint;
};

Task<std::string> presign(Session& session, const LinkArguments& a, Duration lifetime) {
  if (const auto object = group_location(session, a.service, a.location)) {
    GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
    ServiceCall call{"POST",
                     group_path(object->group, "/links"),
                     {{"key", object->key}, {"expires", a.expires}, {"access_key", a.access_key}}};
    if (!a.endpoint.empty()) call.body["endpoint"] = a.endpoint;
    GODWIT_CO_TRY(const auto link, co_await client.call(call));
    co_return link.value("url", "");
  }
  GODWIT_CO_CHECK(session.only_for("GROUP:KEY", "--key --endpoint --api --token-file"));
  GODWIT_CO_TRY(Location location, session.locate(a.location, LocationKind::object));
  GODWIT_CO_TRY(const auto store, session.open(std::move(location.spec), Role::source));
  co_return co_await s3::presign_get(session.context(), *store, location.key, lifetime);
}

Task<int> run_link(Session& session, const LinkArguments& a) {
  GODWIT_CO_TRY(const Duration lifetime, parse_duration(a.expires));
  GODWIT_CO_TRY(const std::string url, co_await presign(session, a, lifetime));
  const WallTime expires = session.world().wall_now() + lifetime;
  print_result(session, {{"url", url}, {"expires", format_time(expires)}}, url + "\n");
  co_return kDone;
}

}  // namespace

void add_link_command(CLI::App& parent, ChosenCommand& chosen) {
  const auto a = std::make_shared<LinkArguments>();
  CLI::App& command = add_service_command(parent, chosen, a, "link",
                                          "print a presigned download URL for an object", run_link);
  command.add_option("OBJECT", a->location, "object in an S3 store, or GROUP:KEY")->required();
  command.add_option("--expires", a->expires, "validity period, up to 7d")->capture_default_str();
  command.add_option("--key", a->access_key,
                     "for a group: the access key that signs (default: the first that may read)");
  command.add_option("--endpoint", a->endpoint,
                     "for a group: the public URL of godwit's S3 endpoint");
  command.footer(
      "\nAnyone with the URL can read the object until the URL expires. To revoke the URL, "
      "remove the\nobject or the signing credentials. Temporary credentials may end its "
      "validity earlier.\n\nExamples:\n"
      "  godwit bucket link main:photos/cat.jpg --endpoint https://s3.example.com\n"
      "  godwit bucket link s3://b/a.iso\n  curl -o a.iso \"$(godwit bucket link s3://b/a.iso "
      "--expires "
      "10m)\"");
}

}  // namespace godwit::cli
