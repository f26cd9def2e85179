#pragma once

#include "replica/bodies.h"
#include "replica/format/operation.h"
#include "replica/other_stores.h"
#include "replica/resuming_body.h"

namespace godwit::log {

/// Reads a damaged body, and changes between the other stores and this one at each damaged block.
struct BlockPatcher {
  enum class Side : std::uint8_t { others, own };

  /// `failed_at` is where the opposite side has met damage, if it has.
  [[nodiscard]] Task<GetResult> open(Side side, ByteRange rest,
                                     std::optional<Bytes> failed_at) const {
    const auto change_sides = [this, side, failed_at](ByteRange next,
                                                      Error damage) -> Task<GetResult> {
      if (failed_at == next.offset) co_return fail(std::move(damage));
      co_return co_await open(side == Side::own ? Side::others : Side::own, next, next.offset);
    };
    Result<GetResult> object = no_such_object();
    if (side == Side::own) object = co_await bodies.open(context, content, body, rest);
    if (side == Side::others) object = co_await others.open(context, content, rest);
    // If no other store has the body, the own copy may still be readable by now.
    if (!object && (is_unreadable(object.error()) || replica::is_not_found(object)))
      co_return co_await change_sides(rest, object.error());
    if (object)
      object->body = std::make_unique<ResumingBody>(std::move(object->body), rest, change_sides);
    co_return object;
  }

  const Context& context;
  Bodies& bodies;
  OtherStores& others;
  const format::Body& content;
  const Location& body;
};

}  // namespace godwit::log
