#pragma once

#include "gateway/admission/admission_control.h"
#include "store/store.h"

namespace godwit::gateway {

/// Sends the response to a GET or HEAD of an object, for S3 and for the daemon's HTTP API.
///
/// The functions return `response`, which the caller must send unless the exchange has responded.
/// Errors: SlowDown; RequestTimeout if the client has disconnected; the errors of the body.
/// Same threading rules as `http::Exchange`.
struct Download {  // NOLINT(*-member-init): an aggregate of references has no default constructor.
  /// Returns the resource that the body of `object` holds.
  [[nodiscard]] static AdmissionControl::Source source_of(const GetResult& object) {
    return object.is_local_file ? AdmissionControl::Source::file
                                : AdmissionControl::Source::connection;
  }
  /// Reserves the sending of `size` bytes. If this returns false, close the body, `wait`, and open
  /// the object again.
  [[nodiscard]] bool try_reserve(AdmissionControl::Source from, Bytes size);
  /// Waits for the reservation that `try_reserve` has denied. Clears the response deadline.
  [[nodiscard]] S3Task<void> wait();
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
  AdmissionControl::Source source = AdmissionControl::Source::connection;  ///< of `stream`
  AdmissionControl::Share stream = {};
  std::string store = {};  ///< the source of the body, for the request's stages
};

}  // namespace godwit::gateway
