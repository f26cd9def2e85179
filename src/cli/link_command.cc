#include <memory>

#include "base/duration.h"
#include "cli/command.h"
#include "store/s3/s3_store.h"

namespace godwit::cli {
namespace {

struct LinkArguments {
  std::string location;
  std::string expires = "1h";
};

Task<int> run_link(Session& session, const LinkArguments& a) {
  GODWIT_CO_TRY(const Duration lifetime, parse_duration(a.expires));
  GODWIT_CO_TRY(Location location, session.locate(a.location, LocationKind::object));
  GODWIT_CO_TRY(const auto store, session.open(std::move(location.spec), Role::source));
  GODWIT_CO_TRY(const std::string url,
                co_await s3::presign_get(session.context(), *store, location.key, lifetime));
  const WallTime expires = session.world().wall_now() + lifetime;
  print_result(session, {{"url", url}, {"expires", format_time(expires)}}, url + "\n");
  co_return kDone;
}

}  // namespace

void add_link_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<LinkArguments>();
  CLI::App& command =
      add_command(app, chosen, a, "link", "print a presigned download URL for an object", run_link);
  command.add_option("OBJECT", a->location, "object in an S3 store")->required();
  command.add_option("--expires", a->expires, "validity period, up to 7d")->capture_default_str();
  command.footer(
      "\nAnyone with the URL can read the object until the URL expires. To revoke the URL, "
      "remove the\nobject or the signing credentials. Temporary credentials may end its "
      "validity earlier.\n\nExamples:\n"
      "  godwit link s3://b/a.iso\n  curl -o a.iso \"$(godwit link s3://b/a.iso --expires "
      "10m)\"");
}

}  // namespace godwit::cli
