name: manual

# Started by hand, because it fails until the repository's Pages source is set to GitHub Actions.
on:
  workflow_dispatch:

permissions:
  contents: read
  pages: write
  id-token: write

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: pip install -q -e '.[docs]'
      - run: python -m tests.system.docs.website
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site/html
      - uses: actions/deploy-pages@v5
        id: deployment
