#include "pg_cli/app.h"

int main(int argc, char** argv) {
  return godwit::cli::run_main({argv + 1, argv + argc}, godwit::pg::run_app);
}
