godwit_add_library(cli_common
  SOURCES api_client.cc completions.cc daemon_calls.cc doctor_view.cc format.cc invocation.cc layout.cc
          manual.cc parser.cc printer.cc standard_streams.cc status_view.cc
  DEPS base world http config_common daemon_common
  LINK CLI11::CLI11)
