#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string_view>

#include "store/store.h"

/// Lets a service keep any metadata (decision 0075). This format is persistent.
///
/// The fields that a service would refuse or alter are the object's *overflow*. They are packed
/// into one field of the user metadata. If the metadata then exceeds S3's 2 KiB, the overflow moves
/// to a *side object*, and the field names that object:
///
///   godwit-overflow: AAAAAAAAAAABBGNpdHkHWsO8cmljaA==   the tag city=Zürich
///   godwit-overflow: @3fa9...                           see .godwit/overflow/3fa9...
///
/// A side object is named after the hash of its content, which includes its object's key. It is
/// written first and never changes, so the write of the object remains the only commit point.
/// Overwrites, deletes and crashes leave unused side objects to `Store::collect_garbage`.
namespace godwit::escaping {

inline constexpr std::string_view kSideObjects = ".godwit/overflow/";
/// Minimum age at which an unused side object is deleted. Until then, its write may still land.
inline constexpr Duration kSideObjectGrace = std::chrono::hours(24);

/// Removes and returns the fields of `metadata` that a service would refuse or alter. The rule may
/// change at any time, because reads do not depend on it.
using FieldRule = std::function<Metadata(Metadata& metadata)>;

/// Wraps `backend` so that it keeps up to 64 KiB of any metadata. Without a `rule`, only the size
/// matters. A side object costs one more request for each write and read of its object; all other
/// objects cost none. A read fails with `corrupted` if the overflow is missing or damaged.
/// Use only on the event loop thread.
/// REQUIRES: `Multipart::complete` receives all the metadata that `create` has received.
[[nodiscard]] std::unique_ptr<Store> with_overflow(World& world, std::unique_ptr<Store> backend,
                                                   FieldRule rule = {});

}  // namespace godwit::escaping
