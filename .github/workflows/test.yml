name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1" # the soak tier, on Mondays

permissions:
  contents: read

jobs:
  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        python: ["3.11", "3.14"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    env:
      # With CI=true, tests fail where they would skip for want of root or a container engine. .ci/run covers those.
      CI: "false"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - name: Run the demo, without a console
        run: |
          python3 -m venv .venv && .venv/bin/pip install -q -e . && .venv/bin/swarmtui up -d
          curl --fail --silent --show-error http://127.0.0.1:8080
          .venv/bin/swarmtui down --volumes
      - name: Run the tests
        run: |
          python3 -m venv .venv && .venv/bin/pip install -q -e '.[test]' && .venv/bin/python -m pytest -q -n 4
      - name: Run the demo with its console and faults
        if: ${{ !cancelled() && runner.os == 'macOS' }}
        run: .venv/bin/python -m pytest -q -m slow tests/platforms

  checks:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.14"]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: pip install -q -e '.[dev]'
      - name: Lint
        run: ruff check swarmtui tests && ruff format --check swarmtui tests
      - name: Types
        run: mypy --python-version ${{ matrix.python }} swarmtui && mypy --python-version ${{ matrix.python }} --platform darwin swarmtui
      - name: Layers
        run: lint-imports --no-cache

  soak:
    if: ${{ github.event_name == 'schedule' }}
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests run earlier releases from the history
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: sudo apt-get update -q && sudo apt-get install -yq busybox-static nftables
      - run: python3 -m venv .venv && .venv/bin/pip install -q -e '.[dev,examples]'
      - name: Run the soak tier
        # Root lets the tests start their own container engine. A test whose server is missing is skipped.
        run: sudo env CI=false .venv/bin/python -m pytest -q -n 2 -m soak
