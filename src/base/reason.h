#pragma once

#include <string_view>

#include "base/enum_names.h"
#include "godwit/error.h"

namespace godwit {

BOOST_DESCRIBE_ENUM(Reason, none, connection_refused, upstream_refused, insufficient_acks,
                    key_rejected, no_such_version, bucket_deleted, bucket_has_settings,
                    no_such_bucket, access_denied, wrong_endpoint, checksum_required, path_conflict,
                    server_error, hole, metadata_lost, condition_failed, writes_lost)

/// Returns the reason of an error that another godwit process has sent, given the reason's name.
/// An unknown name, as from a newer release, yields `none`.
///
/// `connection_refused` becomes `upstream_refused`. A refused connection is evidence that a node is
/// dead, whereas a node that reports the refusal of its own store is alive.
[[nodiscard]] inline Reason received_reason(std::string_view name) {
  Reason found = Reason::none;
  for_each_name<Reason>([&](std::string_view known, Reason reason) {
    if (known == name) found = reason;
  });
  return found == Reason::connection_refused ? Reason::upstream_refused : found;
}

}  // namespace godwit
