#pragma once

#include "transfer/copy.h"
#include "transfer/options.h"

namespace godwit::transfer {

enum class PairClass : std::uint8_t { same, different, metadata_only };

/// Whether two objects of one size hold the same bytes: by tokens that one side has and a hash of
/// the other, or by hashes of both. Reads what it must, in bounded memory.
/// Failure: of the reads.
[[nodiscard]] Task<bool> same_content(const Context& context, const StorePair& stores,
                                      const ListEntry& source, const ListEntry& target);

/// The same of two objects of one store, and of one size.
[[nodiscard]] Task<bool> same_content(const Context& context, Store& store, const ObjectInfo& one,
                                      const ObjectInfo& other);

/// Whether the one of a pair that is an object of a bucket was put with the time that the other
/// one, a file, has. Cost: a HEAD of the object. Failure: of that; one that has gone, or may not be
/// asked, has no time.
[[nodiscard]] Task<bool> same_time(const Context& context, const StorePair& stores,
                                   const ListEntry& source, const ListEntry& target);

/// Whether a copy of one file over another would leave the permissions as they are. Cost: a HEAD of
/// both. False where one cannot be asked.
[[nodiscard]] Task<bool> same_permissions(const Context& context, const StorePair& stores,
                                          const std::string& key);

/// Whether metadata say the same of one object at two stores; what a store does not keep, and
/// a plain file does not say, is no difference.
[[nodiscard]] bool same_metadata(const Capabilities& source, const Capabilities& target,
                                 const Metadata& a, const Metadata& b);

/// Compares one key beyond what listings tell: metadata, and contents as `level` asks.
/// `bytes_read` grows by what was read. Failure: of the reads; `where()` says which side.
[[nodiscard]] Task<PairClass> check_objects(const Context& context, const StorePair& stores,
                                            const std::string& key, VerifyLevel level,
                                            Bytes& bytes_read);

}  // namespace godwit::transfer
