#pragma once

#include <string>

#include "store/s3/s3_client.h"
#include "store/store.h"

/// Adapts new objects to the service, so that each object reads back the same from every service.
namespace godwit::s3 {

/// Removes and returns the fields of `metadata` that some S3 service refuses or alters. This is the
/// `escaping::FieldRule` of S3 stores.
[[nodiscard]] Metadata take_unportable_fields(const Dialect& dialect, Metadata& metadata);

/// Adjusts the headers that `add_metadata` has added to `call`:
/// - Moves the tags into the user metadata if the service does not keep tags. The first tagged
///   write to a service tests that with a temporary object.
/// - Sets S3's default content type, because the defaults of other services differ.
/// - Removes the storage class from internal objects, which godwit must be able to read back.
///
/// Errors: a transient error of the test, with the outcome not_applied.
[[nodiscard]] Task<void> fit_to_service(const Context& context, Client& client, Call& call);

/// Moves any tags that `fit_to_service` has put into the user metadata back to `metadata.tags`.
void restore_tags(Metadata& metadata);

/// Deletes the noncurrent versions and the delete markers of `key`, if the bucket is versioned and
/// the key is that of a temporary object, such as a part or a probe. Call this after deleting the
/// key. A failure only leaves versions behind; after a refusal, later calls do nothing.
[[nodiscard]] asio::awaitable<void> purge_if_temporary(const Context& context, Client& client,
                                                       const std::string& key);

}  // namespace godwit::s3
