#pragma once

#include "base/result.h"

// The reasons for which the installer leaves a key to an operator.
namespace godwit::log {

[[nodiscard]] inline Error held_removal() {
  return Error(Code::corrupted,
               "another program has deleted the object, beyond max_deletes_per_hour")
      .with_hint("restore the object, or drop the review item to delete the other copies");
}

[[nodiscard]] inline Error lost_version() {
  return Error(Code::corrupted, "no store has intact data for an older or a losing version")
      .with_hint("the current object is intact; delete that version, or drop its review item");
}

[[nodiscard]] inline Error disputed_damage() {
  return Error(
             Code::corrupted,
             "another program's object has changed silently, and no checksum proves which is right")
      .with_hint("`godwit jobs repair --level content` restores the first copy");
}

}  // namespace godwit::log
