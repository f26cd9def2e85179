#include "daemon/common/shapes.h"

#include <vector>

namespace godwit::daemon {

Shape shape_of_unopened(const std::string& name, const std::vector<Attention>& problems) {
  return {"GroupThatOpens", {{"name", name}, {"open", false}, {"attention", problems}}};
}

Shape shape_of_error(const Error& error) {
  return {"ErrorDetail",
          {{"code", std::string(to_string(error.code()))},
           {"reason", std::string(to_string(error.reason())),
            "the specific cause, such as insufficient_acks, or none"},
           {"message", error.message()},
           {"retry", error.retry() == Retry::later, "true if the same request may succeed later"},
           {"outcome",
            {to_string(error.outcome()), "not_applied|applied|unknown"},
            "whether the write took effect"},
           {"hint", if_any(error.hint()), "suggested action"},
           {"region", if_any(error.where().region)},
           {"store", if_any(error.where().store)},
           {"operation", if_any(error.where().operation), "the store operation that failed"},
           {"key", if_any(error.where().key)}}};
}

}  // namespace godwit::daemon
