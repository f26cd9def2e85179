# Add this entry to scrape_configs in prometheus.yml. If the API requires tokens, also set
# `authorization: {credentials_file: ...}` to a file with the metrics token.
- job_name: godwit-pg
  static_configs:
    - targets: ["127.0.0.1:7432"]
