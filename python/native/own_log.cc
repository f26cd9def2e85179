#include "own_log.h"

#include <string>

#include "convert.h"

namespace godwit::python {
namespace {

class OwnLog final : public LogSink {
 public:
  explicit OwnLog(CallbackQueue& answers) : answers_(answers) {}

  bool wants(LogLevel level) const override { return level >= LogLevel::warning; }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    if (!wants(level)) return;
    std::string text(message);
    for (const LogField& field : fields) text += " " + std::string(field.name) + "=" + field.value;
    answers_.add([text = std::move(text), is_error = level == LogLevel::error] {
      quietly([&] {
        const py::object log = py::module_::import("logging").attr("getLogger")("godwit");
        log.attr(is_error ? "error" : "warning")("%s", text);
      });
    });
  }

 private:
  CallbackQueue& answers_;
};

}  // namespace

std::shared_ptr<LogSink> make_own_log(CallbackQueue& answers) {
  return std::make_shared<OwnLog>(answers);
}

}  // namespace godwit::python
