godwit_add_library(pg_cli
  SOURCES app.cc daemon_command.cc patroni_cluster.cc patroni_commands.cc patroni_view.cc
          postgres_command.cc postgres_view.cc setup_command.cc
  DEPS base world http cli_common postgres patroni pg_config pg_daemon
  TESTS patroni_view_test.cc postgres_view_test.cc)
