#include "cli/common/doctor_view.h"

#include <gtest/gtest.h>

#include "cli/common/exit_code.h"

namespace godwit::cli {
namespace {

ServiceJson answer(const char* severity, std::vector<ServiceJson> checks) {
  return {{"severity", severity}, {"checks", std::move(checks)}, {"probed", true}};
}

TEST(DoctorView, prints_findings_and_counts_passed_checks) {
  const ServiceJson found =
      answer("problem", {{{"id", "clock"},
                          {"severity", "problem"},
                          {"group", "backups"},
                          {"about", "nyc3"},
                          {"what", "its clock is 2m ahead"},
                          {"why", "order"},
                          {"todo", "NTP"}},
                         {{"id", "tokens"},
                          {"severity", "advice"},
                          {"what", "no token"},
                          {"why", "everyone may"},
                          {"todo", "set one"}},
                         {{"id", "disk"}, {"severity", "ok"}, {"what", "9 GiB free"}}});
  EXPECT_EQ(doctor_view(found),
            "PROBLEM   backups nyc3: its clock is 2m ahead  [clock]\n"
            "          why: order\n"
            "          do:  NTP\n"
            "ADVICE    no token  [tokens]\n"
            "          why: everyone may\n"
            "          do:  set one\n"
            "1 check passed.\n");
}

TEST(DoctorView, reports_that_stores_were_not_probed) {
  ServiceJson found = answer("ok", {});
  found["probed"] = false;
  EXPECT_EQ(doctor_view(found),
            "0 checks passed.\n"
            "The stores were not probed, so access and clocks were not checked.\n");
}

TEST(DoctorView, exit_code_reflects_the_highest_severity) {
  EXPECT_EQ(exit_code_of_doctor(answer("problem", {})), kDifferences);
  EXPECT_EQ(exit_code_of_doctor(answer("warning", {})), kPartial);
  EXPECT_EQ(exit_code_of_doctor(answer("advice", {})), kDone);
  EXPECT_EQ(exit_code_of_doctor(answer("ok", {})), kDone);
}

}  // namespace
}  // namespace godwit::cli
