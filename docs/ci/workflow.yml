# Copy it to .github/workflows, and set the repository variable SCHISM_SOURCE to schism's git URL.
# `trials` names your system file, or a shipped database such as etcd.
name: consistency
on:
  push:
  schedule: [{ cron: '17 2 * * *' }]
jobs:
  schism:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: Build the server and its client
        run: if [ -e Makefile ]; then make; fi   # Put your own build command here.
      - id: schism
        uses: ./.github/actions/schism
        with:
          source: ${{ vars.SCHISM_SOURCE }}
          trials: system.toml
      - if: always()
        env:
          RESULT: >-
            ${{ steps.schism.outputs.verdict }}, exit ${{ steps.schism.outputs.exit-code }},
            ${{ steps.schism.outputs.findings }} findings in ${{ steps.schism.outputs.run-dir }}
        run: echo "$RESULT"
  nightly:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: Build the server and its client
        run: if [ -e Makefile ]; then make; fi   # Put your own build command here.
      - uses: ./.github/actions/schism
        with:
          source: ${{ vars.SCHISM_SOURCE }}
          trials: system.toml
          time: 2h
          continues: true
