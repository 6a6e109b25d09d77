name: test

on:
  push:
    branches: [main]
  pull_request:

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
