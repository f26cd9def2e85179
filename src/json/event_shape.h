#pragma once

#include "godwit/events.h"
#include "json/shape.h"

namespace godwit {

[[nodiscard]] Shape shape_of(const Event& event);

}  // namespace godwit
