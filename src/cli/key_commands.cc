#include <memory>

#include "cli/command.h"
#include "store/coding/key_file.h"

namespace godwit::cli {
namespace {

Task<int> new_key(Session& session, const std::string& id) {
  GODWIT_CO_CHECK(coding::check_key_id(id));
  session.streams().out << coding::new_key_line(session.world(), id) << "\n";
  co_return kDone;
}

}  // namespace

void add_key_command(CLI::App& app, ChosenCommand& chosen) {
  const auto id = std::make_shared<std::string>("key-1");
  CLI::App& command =
      add_command(app, chosen, id, "key", "generate encryption keys for stores", new_key);
  command.add_option("ACTION", "new: print a line for an encryption_key_file")
      ->type_name("TEXT")
      ->required()
      ->check(CLI::IsMember({"new"}));
  command
      .add_option("ID", *id, "key ID, stored with each object: 1 to 32 characters of a-z, 0-9, -_.")
      ->capture_default_str();
  command.footer(
      "\nThe first key in the file encrypts new objects. The other keys decrypt older "
      "objects.\n\nExamples:\n  (umask 077; godwit key new 2026-11 > /etc/godwit/keys)");
}

}  // namespace godwit::cli
