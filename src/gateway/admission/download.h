#pragma once

#include "gateway/admission/admission_control.h"

namespace godwit::gateway {

/// Sends the response to a GET or HEAD of an object, for S3 and for the daemon's HTTP API.
///
/// The functions return `response`, which the caller must send unless the exchange has responded.
/// Errors: SlowDown; RequestTimeout if the client has disconnected; the errors of the body.
/// Same threading rules as `http::Exchange`.
struct Download {  // NOLINT(*-member-init): an aggregate of references has no default constructor.
  /// Sends `size` bytes, holding back the last bytes until the store has verified the whole object.
  /// A client that receives Content-Length bytes assumes that they are correct.
  [[nodiscard]] S3Task<http::ServerResponse> send_body(http::ServerResponse response, Body& body,
                                                       Bytes size);
  /// Announces `size` bytes, and sends no body.
  [[nodiscard]] S3Task<http::ServerResponse> send_head(http::ServerResponse response,
                                                       Bytes size) const;

  AdmissionControl& admission;
  AdmissionControl::Holder holder;
  Bytes bytes_streamed = 0;
};

}  // namespace godwit::gateway
