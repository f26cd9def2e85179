#include "gateway/protocol/xml.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "base/xml_reader.h"
#include "gateway/protocol/checksums.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::gateway {
namespace {

constexpr std::size_t kMaxDeleteKeys = 1000;

/// A parsed child of the root element, or a grandchild if `is_inner` is set.
struct Element {
  std::string_view name;
  bool is_inner = false;
  std::string text;
};

std::unexpected<S3Error> malformed(const std::string& why) { return refuse(kMalformedXml, why); }

/// Calls `on_element` at the end of each child and grandchild of the element `root`. Only the
/// children named `row` may contain elements, and each of those only once.
S3Result<void> read_elements(std::string_view xml, const std::string& root, std::string_view row,
                             const std::function<S3Result<void>(Element)>& on_element) {
  using Event = XmlReader::Event;
  XmlReader reader(xml);
  if (reader.next() != Event::start || reader.name() != root) {
    return malformed(fmt::format("the root element must be <{}>", root));
  }
  std::set<std::string_view> in_child;
  for (Event event = reader.next(); event != Event::finished; event = reader.next()) {
    auto text = resolve_references(reader.raw_text());
    if (event == Event::broken || !text || reader.depth() > 3) {
      return malformed(fmt::format("the <{}> is not well-formed", root));
    }
    if (event != Event::end || reader.depth() == 1) continue;
    if (reader.depth() == 2) {
      if (reader.name() != row && !in_child.empty())
        return malformed(fmt::format("only <{}> may contain elements", row));
      in_child.clear();
    } else if (!in_child.insert(reader.name()).second) {
      return malformed(fmt::format("<{}> may occur only once in <{}>", reader.name(), row));
    }
    GODWIT_CHECK(on_element({reader.name(), reader.depth() == 3, *std::move(text)}));
  }
  return {};
}

}  // namespace

std::string error_document(const S3Error& error, std::string_view request_id) {
  // The message may quote client input, so replace bytes that are invalid in XML.
  std::string message = error.message;
  const bool is_text = is_utf8(message);
  for (char& c : message) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || (byte >= 0x80 && !is_text)) c = '?';
  }
  XmlWriter xml("Error");
  xml.add("Code", error.code.name).add("Message", message).add("RequestId", request_id);
  return xml.finish();
}

S3Result<DeleteRequest> parse_deletions(std::string_view xml) {
  DeleteRequest request;
  Deletion object;
  const auto on_element = [&](Element element) -> S3Result<void> {
    if (element.is_inner && element.name == "Key") {
      object.key = std::move(element.text);
    } else if (element.is_inner && element.name == "VersionId") {
      object.version_id = std::move(element.text);
    } else if (element.is_inner && element.name == "ETag") {
      object.etag = std::move(element.text);
    } else if (element.is_inner && element.name == "Size") {
      object.size = std::move(element.text);
    } else if (element.is_inner && element.name == "LastModifiedTime") {
      object.modified = std::move(element.text);
    } else if (element.is_inner) {
      return malformed(fmt::format("an <Object> cannot contain <{}>", element.name));
    } else if (element.name == "Quiet") {
      const std::string_view text = trim(element.text);
      request.is_quiet = equals_ignoring_case(text, "true") || text == "1";
      if (!request.is_quiet && !equals_ignoring_case(text, "false") && text != "0")
        return malformed("<Quiet> must be true or false");
    } else if (element.name == "Object" && !object.key.empty()) {
      request.objects.push_back(std::exchange(object, {}));
    } else {
      return malformed("an <Object> has no <Key>, or an element is unknown");
    }
    return {};
  };
  GODWIT_CHECK(read_elements(xml, "Delete", "Object", on_element));
  if (request.objects.empty() || request.objects.size() > kMaxDeleteKeys) {
    return malformed("a <Delete> must have 1 to 1,000 objects");
  }
  return request;
}

S3Result<Completion> parse_completion(std::string_view xml) {
  constexpr std::string_view kChecksum = "Checksum";
  Completion completion;
  std::vector<PartInfo>& parts = completion.parts;
  PartInfo part;
  Attributes checksum;
  const auto on_element = [&](const Element& element) -> S3Result<void> {
    if (element.name == "ETag") {
      part.etag = s3::unquote(element.text);
    } else if (element.name == "PartNumber") {
      const Bytes number = s3::to_size(element.text).value_or(0);
      part.number = number <= kMaxPartNumber ? static_cast<std::uint32_t>(number) : 0;
    } else if (element.name.starts_with(kChecksum) && !element.text.empty()) {
      if (!checksum.digest.empty()) return malformed("a <Part> may have only one checksum");
      GODWIT_TRY(checksum, parse_checksum(element.name.substr(kChecksum.size()), element.text));
    } else if (element.name == "Size" || element.name == "LastModified") {
      // minio-java repeats these fields of ListParts. They describe the part that the ETag names.
    } else if (element.is_inner && !element.text.empty()) {
      return malformed(fmt::format("a <Part> cannot contain <{}>", element.name));
    }
    if (element.is_inner) return {};
    if (element.name != "Part" || part.number == 0 || part.etag.empty()) {
      return malformed("a <Part> must have an <ETag> and a <PartNumber> from 1 to 10,000");
    }
    if (!parts.empty() && part.number <= parts.back().number) {
      return refuse(kInvalidPartOrder, "the parts are not in ascending order");
    }
    if (!checksum.digest.empty())
      completion.part_checksums[part.number] = std::exchange(checksum, {});
    parts.push_back(std::exchange(part, {}));
    return {};
  };
  GODWIT_CHECK(read_elements(xml, "CompleteMultipartUpload", "Part", on_element));
  if (parts.empty()) return malformed("an upload must have at least one part");
  return completion;
}

}  // namespace godwit::gateway
