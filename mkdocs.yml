# The documentation site. scripts/docs_site.py selects the pages, and builds the navigation.
site_name: godwit
site_description: A replicated S3 endpoint with automatic failover
site_dir: build/site
repo_url: !ENV [GODWIT_REPOSITORY_URL, ""]
edit_uri: ""
strict: true
use_directory_urls: false # The relative paths in HTML tags then work as they do in the repository.
hooks: [scripts/docs_site.py]

theme:
  name: material
  font: false # The default fonts come from a third party.
  features: [navigation.tabs, navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: { icon: material/weather-sunny, name: Switch to light mode }

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Generates the same anchors as GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
