#include "json/shape.h"
#include "world/trace.h"

namespace godwit {
namespace {

Shape shape_of_stage(const Stage& stage) {
  return {"Stage",
          {{"kind", stage.kind},
           {"store", if_any(stage.store)},
           {"operation", if_any(stage.operation)},
           {"start_ms", stage.start},
           {"duration_ms", stage.duration},
           {"calls", stage.calls},
           {"unfinished", only_if(stage.unfinished > 0, stage.unfinished)},
           {"error", if_any(stage.error ? std::string(to_string(*stage.error)) : "")}}};
}

}  // namespace

std::string to_json(const RequestTrace& request) {
  return Shape{"RequestTrace",
               {{"at", request.time},
                {"at_ms", since_1970(request.time)},
                {"request_id", if_any(request.request_id)},
                {"operation", request.operation},
                {"group", if_any(request.group)},
                {"bucket", if_any(request.bucket)},
                {"key", if_any(request.key)},
                {"duration_ms", request.duration},
                {"bytes", request.bytes},
                {"status", only_if(request.status != 0, request.status)},
                {"error", if_any(request.error)},
                {"fault", request.is_fault},
                {"slow", request.is_slow},
                {"waited_for", if_any(request.waited_for)},
                {"traceparent", if_any(request.traceparent)},
                {"trace_id", if_any(request.trace_id)},
                {"span_id", if_any(request.span_id)},
                {"stages", JsonValue::list_of(request.stages, shape_of_stage)}}}
      .text();
}

}  // namespace godwit
