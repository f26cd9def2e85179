# The documentation site. scripts/docs_site.py selects the pages, and builds the navigation.
site_name: godwit
site_description: A replicated S3 endpoint with automatic failover
site_dir: build/site
repo_url: !ENV [GODWIT_REPOSITORY_URL, ""]
edit_uri: ""
strict: true
use_directory_urls: false # The relative paths in HTML tags then work as they do in the repository.
hooks: [scripts/api_reference.py, scripts/docs_site.py] # The last hook checks all links.

theme:
  name: material
  logo: web/icon.svg
  favicon: web/icon.svg
  font: false # The default fonts come from a third party.
  features: [navigation.tabs, navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: custom
      accent: custom
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: custom
      accent: custom
      toggle: { icon: material/weather-sunny, name: Switch to light mode }

extra_css: [docs/site.css]

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [python] # The sources are parsed, not imported, so the site needs no build.
          options:
            heading_level: 3
            filters: ["!^_"]
            members_order: source
            merge_init_into_class: true
            show_if_no_docstring: true
            show_root_full_path: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Generates the same anchors as GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
