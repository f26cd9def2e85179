#include "json/event_shape.h"

#include "base/public_enums.h"

namespace godwit {

Shape shape_of(const Event& event) {
  const bool may_fail =
      event.type == EventType::sync_completed || event.type == EventType::failover_command;
  return {"Event",
          {{"number", event.number},
           {"event", event.type},
           {"at_ms", since_1970(event.at), "Unix time"},
           {"node", if_any(std::string()), "with `at=all`: the store of the event's node"},
           {"problem", if_any(event.problem), "the kind of problem that began or ended"},
           {"target", if_any(event.target)},
           {"key", if_any(event.key)},
           {"message", if_any(event.message)},
           {"failed", only_if(may_fail, event.failed),
            "sync_completed and failover_command only: the sync or the command failed"}}};
}

std::string to_json(const Event& event) { return shape_of(event).text(); }

}  // namespace godwit
