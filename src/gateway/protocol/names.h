#pragma once

#include "objects/protocol/s3_error.h"

namespace godwit::gateway {

// The gateway translates HTTP to the object layer, and so uses that layer's names on most lines.
using namespace objects;  // NOLINT(google-build-using-namespace)

}  // namespace godwit::gateway
