# The documentation as a site. Build it with: bash .ci/site/build
site_name: meshnode
hooks: [.ci/site/hooks.py]
plugins: [search, offline]
extra_css: [assets/site.css]

theme:
  name: material
  font: false # web fonts come from another host
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.sections
    - navigation.tabs

markdown_extensions:
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.escapeall # such as \$ and \<
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

extra:
  polyfills: [assets/iframe-worker.js] # runs the search under file://
  # The first pattern that matches a page scales its scores. The default is 1, and 0 hides it from the search.
  search_weights:
    source/*: 0
    "*/README.md": 0.5
    index.md: 1.25
    manual/embedding.md: 1
    manual/jobfiles.md: 1
    manual/*: 1.5
    reference/commands.md: 0.75
    reference/http-api.md: 0.5
    reference/json.md: 0.5
    benchmarks.md: 0.7
    changelog.md: 0.5
    contributing.md: 0.5
    methods.md: 0.5
    design/*: 0.4

nav:
  - Home: index.md
  - Manual:
      - manual/README.md
      - Getting started:
          - manual/install.md
          - manual/quickstart.md
          - manual/how-it-works.md
          - manual/concepts.md
          - manual/migrating.md
      - Running work:
          - manual/batch.md
          - manual/commands.md
          - manual/python.md
          - manual/actors.md
          - manual/embedding.md
      - Working with data:
          - manual/files.md
          - manual/data.md
          - manual/mapreduce.md
          - manual/jobfiles.md
      - Running a mesh:
          - manual/lab.md
          - manual/operating.md
          - manual/laptops.md
          - manual/networks.md
          - manual/security.md
          - manual/guarantees.md
          - manual/troubleshooting.md
  - Recipes:
      - recipes/README.md
      - Machine learning:
          - recipes/jupyter.md
          - recipes/ddp.md
          - recipes/optuna.md
          - recipes/model-folder.md
          - recipes/served-model.md
      - Files and routine work:
          - recipes/ffmpeg.md
          - recipes/bucket.md
          - recipes/image.md
          - recipes/pytest.md
          - recipes/make.md
          - recipes/nightly.md
          - recipes/postgres.md
      - Other frameworks:
          - recipes/mpi.md
          - recipes/dask.md
          - recipes/ray.md
          - recipes/spark.md
  - Reference:
      - reference/README.md
      - Scripts and jobs:
          - reference/batch.md
          - reference/failures.md
          - reference/resources.md
          - reference/ranks.md
          - reference/services.md
          - reference/schedules.md
          - reference/access.md
          - reference/job-names.md
          - reference/job-lists.md
          - reference/slurm.md
          - reference/snakemake.md
      - What a job takes along:
          - reference/inputs-and-results.md
          - reference/protected-files.md
          - reference/projects.md
          - reference/environments.md
          - reference/images.md
          - reference/urls.md
          - reference/secrets.md
      - Python:
          - reference/python.md
          - reference/python-jobs.md
          - reference/python-cache.md
          - reference/ray.md
          - reference/durable-actors.md
      - Data processing:
          - reference/programs.md
          - reference/jobfile.md
          - reference/tables.md
          - reference/sql.md
          - reference/spark.md
          - reference/dask.md
      - Shared files:
          - reference/files.md
          - reference/keys.md
          - reference/mount.md
          - reference/fsspec.md
          - reference/ipfs.md
      - Operating a mesh:
          - reference/configuration.md
          - reference/monitoring.md
          - reference/events.md
          - reference/sandbox.md
          - reference/networks.md
          - reference/people.md
          - reference/restarts.md
          - reference/upgrades.md
      - Go:
          - reference/calls.md
          - reference/embedding.md
          - reference/pool.md
          - reference/dataset.md
      - Commands, formats and limits:
          - reference/commands.md
          - reference/limits.md
          - reference/json.md
          - reference/http-api.md
  - Changelog: changelog.md
  - Benchmarks:
      - benchmarks.md
      - methods.md
  - Development:
      - contributing.md
      - design/architecture.md
      - design/where-to-change.md
      - design/internals.md
      - design/protocol.md
      - design/decisions.md
