name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1" # adds the release and soak tiers and the planted bugs, on Mondays

permissions:
  contents: read

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        stage: >-
          ${{ fromJSON(github.event_name == 'schedule'
          && '["static", "readme", "slow", "engine", "release", "soak", "mutations"]'
          || '["static", "readme", "slow", "engine"]') }}
    # .ci/run installs only what is missing. This image has Docker and Chromium, and the rest has Debian's package names.
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (matrix.stage == 'release' || matrix.stage == 'mutations') && 240 || 60 }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests run earlier releases from the history
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      - name: Stop the runner's Docker, because the tests start their own engines
        run: |
          sudo systemctl stop docker.socket docker.service containerd.service
          sudo rm -f /run/docker.sock /run/containerd/containerd.sock
          # Docker leaves the policy at DROP, which can also drop packets between the containers of other engines.
          sudo iptables --policy FORWARD ACCEPT
      - name: Keep new packages from starting their servers
        run: printf '#!/bin/sh\nexit 101\n' | sudo tee /usr/sbin/policy-rc.d && sudo chmod +x /usr/sbin/policy-rc.d
      - name: Copy the checkout to where root owns it and every user can read it
        run: sudo cp -r "$GITHUB_WORKSPACE" /srv/swarmtui
      - name: Run .ci/run as root
        # sudo resets PATH and CI. Without CI=true, a test whose server is missing would be skipped.
        run: sudo env --ignore-environment HOME=/root LANG=C.UTF-8 PATH="$RUNNER_TEMP/bin:$PATH" CI=true /srv/swarmtui/.ci/run ${{ matrix.stage }}

  # On Linux, .ci/run runs the README's commands.
  readme-on-macos:
    runs-on: macos-latest
    timeout-minutes: 45
    env:
      # With CI=true, tests fail where they would skip for want of root or a container engine. .ci/run covers those.
      CI: "false"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Run the demo, without a console
        run: |
          python3 -m venv .venv && .venv/bin/pip install -q -e . && .venv/bin/swarmtui up -d
          curl --fail --silent --show-error http://127.0.0.1:8080
          .venv/bin/swarmtui kv put before-the-tests kept
      - name: Run the tests beside the demo
        run: |
          python3 -m venv .venv && .venv/bin/pip install -q -e '.[test]' && .venv/bin/python -m pytest -q -n 4
      - name: Run the slow tests of real processes
        run: .venv/bin/python -m pytest -q -n 4 -m "any_user and not soak and not release"
      - name: Check that the demo is healthy and has its data
        run: |
          .venv/bin/swarmtui status
          curl --fail --silent --show-error http://127.0.0.1:8080
          test "$(.venv/bin/swarmtui kv get before-the-tests)" = kept
      - name: Stop the demo
        if: ${{ !cancelled() }}
        run: .venv/bin/swarmtui down --volumes
      - name: Run the demo with its console and faults
        if: ${{ !cancelled() }}
        run: .venv/bin/python -m pytest -q -m slow tests/platforms
