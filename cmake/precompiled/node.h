#pragma once

#include "group.h"
#include "node/session.h"
