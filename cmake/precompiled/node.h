#pragma once

#include "group.h"
#include "node/core/core.h"
#include "node/session/session.h"
