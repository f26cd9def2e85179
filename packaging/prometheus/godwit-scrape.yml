# Add this entry to scrape_configs in prometheus.yml. If the API requires tokens, also set
# `authorization: {credentials_file: ...}` to a file with the metrics token.
# For several nodes, `godwit init --nodes` writes a complete config.
- job_name: godwit
  static_configs:
    - targets: ["127.0.0.1:7070"]
