#pragma once

#include <memory>
#include <string>

#include "gateway/calls/call.h"
#include "gateway/protocol/form.h"

namespace godwit::gateway {

/// A form that is being received. As a `Body`, it yields the data of the form's file.
/// Same threading rules as `http::Exchange`.
class FormUpload final : public Body {
 public:
  /// `exchange` must outlive this object.
  explicit FormUpload(http::Exchange& exchange) : exchange_(exchange) {}

  /// Reads the fields that precede the file. Call once, before all other functions.
  /// Errors: MissingContentLength, IncompleteBody; those of `Form::parse`.
  [[nodiscard]] S3Task<void> read_fields();
  /// Errors: those of the exchange; invalid_argument if the form does not end after the file.
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;

  [[nodiscard]] const Form& form() const { return form_; }
  /// Returns the size of the file plus the rest of the form, which is at most `kMaxFieldsSize`.
  [[nodiscard]] Bytes max_file_size() const {
    return exchange_.body_size().value_or(0) - form_.file_offset;
  }

 private:
  /// Appends `size` bytes to `pending_`, or the rest of the body if that is shorter.
  [[nodiscard]] Task<void> receive(Bytes size);

  http::Exchange& exchange_;
  Bytes unread_ = exchange_.body_size().value_or(0);
  Form form_;
  std::string pending_;  ///< received, and not yet returned
};

/// Serves POST Object. REQUIRES: `call.request` comes from `Form::to_put`.
[[nodiscard]] Reply post_object(const Call& call, FormUpload& upload, SizeRange allowed);

}  // namespace godwit::gateway
