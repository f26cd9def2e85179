#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "store/store.h"

namespace godwit::file {

/// S3's minimum part size. Only a final part can be smaller, so never infer the part size from one.
inline constexpr Bytes kMinStride = 5 * kMiB;

/// The location of a part's data.
struct PartFile {
  std::uint32_t number = 0;
  Bytes offset = 0;
  Bytes size = 0;
  std::string md5 = {};  ///< empty if not computed
  Bytes own_file = 0;    ///< number of the part's own file; 0 if in the shared data file
  Bytes line = 0;        ///< offset of the part's line in the upload's log; identifies the attempt

  [[nodiscard]] PartInfo info() const;
  [[nodiscard]] bool is_in_data() const { return own_file == 0; }
};

/// Parses and formats the append-only text log of an upload's parts. Does no I/O.
///
///   NUMBER OFFSET SIZE [MD5 [FILE]] .   the part is complete
///   NUMBER .                            the part is being written; earlier data is invalid
///   0 0 SIZE .                          the stride: part N is at (N - 1) * SIZE, if it fits
///
/// A torn line has no final " ." and is ignored.
struct PartList {
  std::map<std::uint32_t, PartFile> arrived;
  std::set<std::uint32_t> begun;  ///< part numbers that appear in any line
  std::optional<Bytes> stride;

  [[nodiscard]] static PartList parse(std::string_view text);
  [[nodiscard]] static std::string line_of(const PartFile& part);
  [[nodiscard]] static std::string line_of_begun(std::uint32_t number);
  [[nodiscard]] static std::string line_of_stride(Bytes size);
};

}  // namespace godwit::file
