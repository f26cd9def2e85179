#include "store/azure/azure_listing.h"

#include <algorithm>

#include "base/integer.h"
#include "base/percent.h"
#include "base/xml_reader.h"
#include "store/azure/azure_format.h"
#include "store/driver.h"
#include "store/objects.h"
#include "store/s3/s3_xml.h"

namespace godwit::azure {
namespace {

constexpr std::size_t kMaxRememberedPages = 256;
constexpr std::size_t kMaxPageSize = 5000;
/// Minimum page size of a request that is likely to return entries which must be skipped.
constexpr std::size_t kSkippingPageSize = 1000;

using Event = XmlReader::Event;

struct BlobPage {
  std::vector<ListEntry> entries;  ///< sorted; the keys are blob names
  std::string next_marker;
};

std::unexpected<Error> bad_page(const char* why) {
  return fail(Error(Code::corrupted, std::string("the listing ") + why).with(Retry::later));
}

/// Parses the <Blob> or <BlobPrefix> element that has just started in `xml`.
Result<ListEntry> read_entry(XmlReader& reader, std::string_view xml) {
  ListEntry entry{.is_prefix = reader.name() == "BlobPrefix"};
  std::map<std::string_view, std::string> properties;
  std::string parts;
  std::string_view section;
  for (Event event = reader.next(); event != Event::end || reader.depth() > 3;
       event = reader.next()) {
    if (event == Event::start && reader.depth() == 4) section = reader.name();
    if (event == Event::start) continue;
    const std::string_view raw = reader.raw_text();
    std::optional<std::string> text = resolve_references(raw);
    if (event != Event::end || !text) return bad_page("is malformed");
    if (section == "Properties") properties[reader.name()] = *text;
    if (section == "Metadata" && reader.name() == kPartsEtagName) parts = *text;
    if (section != "Name" || raw.empty()) continue;
    // The reader skips attributes. A name that XML cannot represent is percent-encoded.
    const bool is_encoded = std::string_view(xml.data(), raw.data()).ends_with("\"true\">");
    if (is_encoded && !percent_decode(*text)) return bad_page("has a malformed name");
    entry.key = *std::move(text);
  }
  if (properties["ResourceType"] == "directory") {
    return fail(Code::unsupported, "accounts with a hierarchical namespace are not supported");
  }
  if (entry.key.empty()) return bad_page("has an entry without a name");
  if (entry.is_prefix) return entry;
  const auto modified = s3::parse_http_date(properties["Last-Modified"]);
  if (!modified || !parse_integer_into(properties["Content-Length"], entry.size)) {
    return bad_page("has an entry without a size or time");
  }
  entry.modified = *modified;
  if (properties["BlobType"] != "BlockBlob") properties.erase("Content-MD5");
  entry.etag =
      etag_of(PartsEtag::parse(parts, entry.size), properties["Content-MD5"], properties["Etag"]);
  return entry;
}

/// Parses a List Blobs response. A damaged page must never pass for a short listing.
Result<BlobPage> parse_page(std::string_view xml) {
  XmlReader reader(xml);
  if (reader.next() != Event::start || reader.name() != "EnumerationResults") {
    return bad_page("is malformed");
  }
  BlobPage page;
  for (Event event = reader.next(); event != Event::finished; event = reader.next()) {
    if (event == Event::broken) return bad_page("is malformed");
    const bool is_entry = reader.name() == "Blob" || reader.name() == "BlobPrefix";
    if (event == Event::start && reader.depth() == 3 && is_entry) {
      GODWIT_TRY(ListEntry entry, read_entry(reader, xml));
      page.entries.push_back(std::move(entry));
    } else if (event == Event::end && reader.name() == "NextMarker") {
      const auto marker = resolve_references(reader.raw_text());
      if (!marker) return bad_page("has a malformed marker");
      page.next_marker = *marker;
    }
  }
  std::ranges::sort(page.entries, {}, &ListEntry::key);
  return page;
}

/// Returns true if a valid blob name starts with `prefix`.
bool starts_valid_name(const std::string& prefix) {
  return check_name(prefix + "a") || check_name(prefix);
}

class BlobListing final : public Listing {
 public:
  BlobListing(Client& client, PageMarkers& markers, std::string root, ListOptions options,
              Where where)
      : client_(client),
        markers_(markers),
        root_(std::move(root)),
        options_(std::move(options)),
        where_(std::move(where)),
        prefix_(root_ + options_.prefix),
        scope_((options_.depth == Depth::level ? "level " : "all ") + prefix_),
        marker_(markers.find(scope_, root_ + options_.start_after)),
        has_ended_(!starts_valid_name(prefix_)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    const std::size_t size = std::clamp<std::size_t>(options_.page_size, 1, kMaxPageSize);
    bool skips = last_name_.empty() && !options_.start_after.empty();
    for (; ready_.empty() && !has_ended_; skips = true) {
      const std::size_t wanted = skips ? std::max(size, kSkippingPageSize) : size;
      GODWIT_CO_CHECK(co_await located(read_page(context, wanted), where_));
    }
    const auto end = ready_.begin() + static_cast<std::ptrdiff_t>(std::min(size, ready_.size()));
    std::vector<ListEntry> page(std::move_iterator(ready_.begin()), std::move_iterator(end));
    ready_.erase(ready_.begin(), end);
    co_return page;
  }

 private:
  /// Adds the selected entries of the next page to `ready_`. A failure changes nothing.
  Task<void> read_page(const Context& context, std::size_t size) {
    Call call{.query = {{"restype", "container"},
                        {"comp", "list"},
                        {"include", "metadata"},
                        {"maxresults", std::to_string(size)}},
              .lane = http::Lane::first};
    if (!prefix_.empty()) call.query["prefix"] = prefix_;
    if (!marker_.empty()) call.query["marker"] = marker_;
    if (options_.depth == Depth::level) call.query["delimiter"] = "/";
    GODWIT_CO_TRY(const std::string xml, co_await client_.send_for_xml(context, call));
    GODWIT_CO_TRY(BlobPage page, parse_page(xml));
    if (!marker_.empty() && page.next_marker == marker_) co_return bad_page("does not advance");
    std::vector<ListEntry> valid;
    for (ListEntry& entry : page.entries) {
      if (!entry.key.starts_with(prefix_)) co_return bad_page("has a name outside its prefix");
      if (entry.is_prefix ? !starts_valid_name(entry.key) : !check_name(entry.key)) {
        const std::string key = entry.key.substr(root_.size());
        if (options_.left_out && !key.empty()) options_.left_out(key, "a blob with an odd name");
      } else if (entry.key > last_name_) {
        valid.push_back(std::move(entry));
      } else if (entry.key != last_name_) {  // A prefix or a rewritten blob can be on two pages.
        co_return bad_page("is out of order");
      }
    }
    if (!valid.empty()) {
      if (!marker_.empty()) markers_.add(scope_, valid.front().key, marker_);
      last_name_ = valid.back().key;
    }
    marker_ = std::move(page.next_marker);
    has_ended_ = marker_.empty();
    for (ListEntry& entry : valid) select(std::move(entry));
    co_return Result<void>();
  }

  void select(ListEntry entry) {
    entry.key.erase(0, root_.size());
    const bool is_hidden = options_.prefix.empty() && entry.key.starts_with(kOwnKeys);
    if (!options_.end_before.empty() && entry.key >= options_.end_before) {
      has_ended_ = true;
    } else if (entry.key > options_.start_after && !is_hidden) {
      ready_.push_back(std::move(entry));
    }
  }

  Client& client_;
  PageMarkers& markers_;
  const std::string root_;
  const ListOptions options_;
  const Where where_;
  const std::string prefix_;
  const std::string scope_;
  std::string marker_;
  bool has_ended_;
  std::string last_name_;
  std::deque<ListEntry> ready_;
};

}  // namespace

void PageMarkers::add(const std::string& scope, const std::string& name,
                      const std::string& marker) {
  if (pages_.size() == kMaxRememberedPages) pages_.pop_front();
  pages_.push_back({scope, name, marker});
}

std::string PageMarkers::find(const std::string& scope, const std::string& name) const {
  const Page* best = nullptr;
  for (const Page& page : pages_) {
    if (page.scope != scope || page.first_name > name) continue;
    if (best == nullptr || page.first_name >= best->first_name) best = &page;
  }
  return best == nullptr ? "" : best->marker;
}

std::unique_ptr<Listing> make_listing(Client& client, PageMarkers& markers, std::string root,
                                      ListOptions options, Where where) {
  return std::make_unique<BlobListing>(client, markers, std::move(root), std::move(options),
                                       std::move(where));
}

}  // namespace godwit::azure
