#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "store/store.h"

namespace godwit::file {

/// Where the bytes of a part lie.
struct PartFile {
  std::uint32_t number = 0;
  Bytes offset = 0;
  Bytes size = 0;
  std::string md5 = {};  ///< "": it was not taken
  Bytes own_file = 0;    ///< the number of a file that has this part alone; 0: it is in the data
  Bytes line = 0;        ///< where in the list its line begins: each arrival has its own

  [[nodiscard]] PartInfo info() const;
};

/// The list of an upload's parts, a text to which lines are added. Pure.
///
///   NUMBER OFFSET SIZE [MD5 [FILE]] .   a part has arrived
///   NUMBER .                            its place in the data is written, and counts no longer
///   0 0 SIZE .                          the stride: part N lies at (N - 1) * SIZE, if it fits
///
/// A line that was torn lacks its end, and says nothing.
struct PartList {
  std::map<std::uint32_t, PartFile> arrived;
  std::set<std::uint32_t> begun;  ///< numbers that any line names
  std::optional<Bytes> stride;

  [[nodiscard]] static PartList parse(std::string_view text);
  [[nodiscard]] static std::string line_of(const PartFile& part);
  [[nodiscard]] static std::string line_of_begun(std::uint32_t number);
  [[nodiscard]] static std::string line_of_stride(Bytes size);
};

}  // namespace godwit::file
