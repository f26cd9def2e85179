#pragma once

#include <boost/asio/awaitable.hpp>

#include "base/result.h"

namespace godwit {

namespace asio = boost::asio;

/// A coroutine that returns a value or an Error. Await a task immediately. Spawn only named
/// functions that take their arguments by value (see TaskGroup).
template <class T>
using Task = asio::awaitable<Result<T>>;

}  // namespace godwit
