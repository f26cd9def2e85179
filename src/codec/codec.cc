#include "codec/codec.h"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <utility>

#include "base/integer.h"
#include "base/version.h"
#include "http/calls.h"

namespace godwit::codec {
namespace {

using Input = google::protobuf::io::CodedInputStream;
using Output = google::protobuf::io::CodedOutputStream;
using Wire = google::protobuf::internal::WireFormatLite;
using HistogramWords = std::array<std::uint64_t, sizeof(DurationHistogram) / 8>;

/// Returns the next field of `message`, which `input` reads, or nullopt if that field is malformed.
std::optional<Field> next_field(Input& input, std::string_view message) {
  const std::uint32_t tag = input.ReadTag();
  Field field{.number = static_cast<std::uint32_t>(Wire::GetTagFieldNumber(tag))};
  const Wire::WireType type = Wire::GetTagWireType(tag);
  int size = 0;
  if (field.number == 0) return std::nullopt;
  if (type == Wire::WIRETYPE_VARINT && input.ReadVarint64(&field.integer)) {
    field.type = Field::Type::varint;
  } else if (type == Wire::WIRETYPE_FIXED64 && input.ReadLittleEndian64(&field.integer)) {
    field.type = Field::Type::fixed64;
  } else if (type == Wire::WIRETYPE_LENGTH_DELIMITED && input.ReadVarintSizeAsInt(&size) &&
             input.Skip(size)) {
    field.type = Field::Type::bytes;
    field.bytes = message.substr(static_cast<std::size_t>(input.CurrentPosition() - size),
                                 static_cast<std::size_t>(size));
  } else {
    return std::nullopt;
  }
  return field;
}

}  // namespace

void append(std::string& message, const Field& field, IfZero if_zero) {
  if (if_zero == IfZero::omit && field.integer == 0 && field.bytes.empty()) return;
  const auto number = static_cast<int>(field.number);
  std::array<std::uint8_t, 16> head{};  // a tag and a varint
  std::uint8_t* end = head.data();
  if (field.type == Field::Type::varint) {
    end = Wire::WriteUInt64ToArray(number, field.integer, end);
  } else if (field.type == Field::Type::fixed64) {
    end = Wire::WriteFixed64ToArray(number, field.integer, end);
  } else {
    end = Wire::WriteTagToArray(number, Wire::WIRETYPE_LENGTH_DELIMITED, end);
    end = Output::WriteVarint64ToArray(field.bytes.size(), end);
  }
  message.append(head.data(), end).append(field.bytes);
}

ErrorMessage to_message(const Error& error) {
  return {http::encode_error(error), std::to_underlying(error.outcome()), error.where(),
          error.setting(), error.retry_after()};
}

HistogramMessage to_message(const DurationHistogram& histogram) {
  const auto words = std::bit_cast<HistogramWords>(histogram);
  return {{words.begin(), words.end()}};
}

void Decoder::read_member(Fields fields, std::optional<Error>& error) {
  if (fields.empty()) return;
  ErrorMessage sent;
  read_member(fields, sent);
  const Outcome outcome{sent.outcome};
  require(outcome <= Outcome::unknown);
  if (!result_) return;
  Error whole =
      http::decode_error(sent.basics).with(outcome).at(sent.where).with_setting(sent.setting);
  error =
      sent.retry_after ? std::move(whole).with_retry_after(*sent.retry_after) : std::move(whole);
}

void Decoder::read_member(Fields fields, DurationHistogram& histogram) {
  if (fields.empty()) return;
  HistogramMessage sent;
  read_member(fields, sent);
  HistogramWords words{};
  if (sent.words.size() != words.size()) return reject_as_newer();
  std::ranges::copy(sent.words, words.begin());
  histogram = std::bit_cast<DurationHistogram>(words);
}

std::vector<Field> Decoder::split(std::string_view message, std::size_t known) {
  std::vector<Field> fields;
  require(std::in_range<int>(message.size()));
  if (message.empty() || !result_) return fields;
  const auto size = static_cast<int>(message.size());
  // NOLINTNEXTLINE(*-reinterpret-cast): the library reads unsigned bytes
  Input input(reinterpret_cast<const std::uint8_t*>(message.data()), size);
  while (result_ && input.CurrentPosition() < size) {
    const std::optional<Field> field = next_field(input, message);
    require(field.has_value());
    if (field && field->number <= known) {
      if (take_memory(sizeof(Field))) fields.push_back(*field);
    } else if (unknown_ == UnknownFields::reject) {
      reject_as_newer();
    }
  }
  if (!std::ranges::is_sorted(fields, {}, &Field::number))
    std::ranges::stable_sort(fields, {}, &Field::number);
  return fields;
}

Decoder::Fields Decoder::with_number(Fields sorted, std::uint32_t number) {
  return std::ranges::equal_range(sorted, number, {}, &Field::number);
}

const Field& Decoder::as(Field::Type type, const Field& field) {
  require(field.type == type || field.type == Field::Type::missing);
  return field;  // NOLINT(*-return-const-ref-from-parameter): callers pass a decoded field
}

bool Decoder::take_memory(Bytes size) {
  require(size <= memory_);
  if (result_) memory_ -= size;
  return result_.has_value();
}

void Decoder::require(bool is_well_formed) {
  if (result_ && !is_well_formed) result_ = fail(malformed());
}

void Decoder::reject_as_newer() {
  if (!result_) return;
  result_ = fail(
      Error(Code::unsupported,
            fmt::format("a call uses an option or a value that godwit {} does not know", kVersion))
          .with_hint("upgrade the process with that release"));
}

Error malformed() {
  return {Code::corrupted, "a message between godwit processes is malformed or too large"};
}

std::string Frame::bytes() const {
  return fmt::format("{}{:08}", std::to_underlying(kind), payload.size()) + payload;
}

Task<Frame> Frame::read_from(Body& body, Bytes max_size) {
  std::string head(1 + 8, '\0');
  GODWIT_CO_CHECK(co_await read_full(body, std::as_writable_bytes(std::span(head))));
  const auto size = parse_integer<Bytes>(std::string_view(head).substr(1));
  if (!size || *size > max_size) co_return fail(malformed());
  Frame frame{Kind{head[0]}, std::string(*size, '\0')};
  GODWIT_CO_TRY(const std::size_t count,
                co_await read_full(body, std::as_writable_bytes(std::span(frame.payload))));
  if (count < *size) co_return fail(malformed());
  co_return frame;
}

}  // namespace godwit::codec
