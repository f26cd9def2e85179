#include "integration/conformance/deviations.h"

#include <algorithm>
#include <array>
#include <span>

namespace godwit::conformance {
namespace {

/// Both regions run Ceph RGW 16.
constexpr std::array kRgw = {Kind::s3_a, Kind::s3_b, Kind::s3_signed};
constexpr std::array kAzure = {Kind::azure};

struct Row {
  std::span<const Kind> stores;
  Law law;
  std::string_view reason;
};

constexpr std::array kDeviations = {
    Row{kAzure, Law::uploads_of_one_key_coexist,
        "a write discards the uncommitted blocks of its blob"},
    Row{kRgw, Law::complete_keeps_conditions,
        "the service ignores the conditions of CompleteMultipartUpload"},
    Row{kRgw, Law::complete_knows_its_uploads,
        "the service responds with 500 'already in progress', so the outcome is unknown"},
    Row{kRgw, Law::copy_knows_the_version,
        "the service ignores x-amz-copy-source-if-match: the token identifies the copied data "
        "only"},
    Row{kRgw, Law::removal_knows_the_version,
        "the service ignores If-Match of DeleteObject; a group tests the header before using it"},
    Row{kRgw, Law::metadata_keep_spaces_at_their_ends,
        "metadata is sent in HTTP headers, which lose surrounding spaces"},
    Row{kRgw, Law::metadata_names_keep_underscores, "the service turns '_' into '-'"}};

constexpr std::size_t kMaxComponentLength = 255;

std::string_view refusal_of_file(std::string_view key) {
  for (std::string_view rest = key;;) {
    const std::size_t slash = rest.find('/');
    const std::string_view element = rest.substr(0, slash);
    if (element.empty()) return "an empty component is not a valid file name";
    if (element == "." || element == "..") return "they lead elsewhere";
    if (element.size() > kMaxComponentLength) return "names of files have at most 255 bytes";
    if (slash == std::string_view::npos) return {};
    rest.remove_prefix(slash + 1);
  }
}

std::string_view refusal_of_s3(std::string_view key) {
  const std::string path = "/" + std::string(key) + "/";
  const bool has_dots = path.contains("/./") || path.contains("/../");
  return has_dots ? "some services resolve '.' and '..'" : "";
}

}  // namespace

testing::AssertionResult keeps(Kind store, Law law, bool kept) {
  const auto declared = std::ranges::find_if(kDeviations, [store, law](const Row& row) {
    return row.law == law && std::ranges::find(row.stores, store) != row.stores.end();
  });
  const bool deviates = declared != kDeviations.end();
  if (kept != deviates) return testing::AssertionSuccess();
  if (!deviates) return testing::AssertionFailure() << to_string(store) << " violates this rule";
  return testing::AssertionFailure()
         << to_string(store) << " now follows this rule, but deviations.cc "
         << "lists a deviation: " << declared->reason;
}

// Ceph RGW 16 responds with HTTP 500 to most conditional puts that lose a race.
bool may_leave_losers_in_doubt(Kind store) { return std::ranges::find(kRgw, store) != kRgw.end(); }

std::string_view refusal_of(Kind store, std::string_view key) {
  if (is_on_files(store)) return refusal_of_file(key);
  return std::ranges::find(kRgw, store) != kRgw.end() ? refusal_of_s3(key) : std::string_view();
}

}  // namespace godwit::conformance
