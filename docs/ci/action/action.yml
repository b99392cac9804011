# A composite action: installs schism, runs trials, keeps what they left, and reports the result.
# Copy it to .github/actions/schism; ../workflow.yml uses it.
name: schism
description: Finds out what a replicated system really promises
inputs:
  trials:
    description: Trial files, or names of shipped trials
    required: true
  source:
    description: The git URL of schism; not needed if schism is in the path
    default: ""
  revision:
    description: The branch, tag or commit to install
    default: HEAD
  known:
    description: A file of known findings
    default: ""
  expect:
    description: Claims that must hold or anomalies that must be found, separated by spaces
    default: ""
  partition:
    description: Which part of the runs, as 2/3 for the second of three machines
    default: 1/1
  attached:
    description: Set to true to agree that trials test attached clusters
    default: "false"
outputs:
  verdict:
    description: held, violated, undecided, not-valid or nothing-to-check
    value: ${{ steps.tell.outputs.verdict }}
  exit-code:
    description: The exit code of schism ci
    value: ${{ steps.tell.outputs.exit-code }}
  run-dir:
    description: The directory of the run
    value: ${{ steps.tell.outputs.run-dir }}
  findings:
    description: How many findings there are
    value: ${{ steps.tell.outputs.findings }}
runs:
  using: composite
  steps:
    # The program and the images. Both are rebuilt if they are out of date.
    - uses: actions/cache@v4
      with:
        path: ~/.cache/schism
        key: schism-${{ runner.arch }}-${{ github.job }}-${{ github.run_id }}
        restore-keys: schism-${{ runner.arch }}-${{ github.job }}-
    - id: install
      shell: bash
      env:
        SOURCE: ${{ inputs.source }}
        REVISION: ${{ inputs.revision }}
        HOSTED: ${{ runner.environment == 'github-hosted' }}
      run: |
        if [ -n "$SOURCE" ]; then
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends gcc libc6-dev pkg-config libssl-dev \
            openssh-server openssh-client nftables iproute2 uidmap python3-pip
          cargo install --locked --root ~/.cache/schism --git "$SOURCE" --rev "$REVISION" schism
          echo ~/.cache/schism/bin >>"$GITHUB_PATH"
        elif ! command -v schism; then
          echo "::error::schism is not installed; set the input source to its git URL"
          exit 64
        fi
        # Ubuntu 24.04 denies the lab its user namespaces. On your own runner, that is your decision.
        if [ "$HOSTED" = true ] && [ -e /proc/sys/kernel/apparmor_restrict_unprivileged_userns ]; then
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
        fi
    - id: run
      shell: bash
      env:
        TRIALS: ${{ inputs.trials }}
        PARTITION: ${{ inputs.partition }}
        AGREES: ${{ inputs.attached == 'true' && 'yes' || '' }}
      # The next step reports the result, and takes known findings into account.
      run: |
        rm -f runs/latest
        code=0
        # shellcheck disable=SC2086 # a pattern may name several files
        schism run --progress plain --part "$PARTITION" ${AGREES:+--yes} $TRIALS || code=$?
        case $code in 0 | 1 | 2 | 3 | 4) ;; *) exit "$code" ;; esac
    - id: tell
      shell: bash
      env:
        KNOWN: ${{ inputs.known }}
        EXPECT: ${{ inputs.expect }}
      run: |
        arguments=()
        if [ -n "$KNOWN" ]; then arguments+=(--known "$KNOWN"); fi
        for wanted in $EXPECT; do arguments+=(--expect "$wanted"); done
        schism ci "$(realpath runs/latest)" "${arguments[@]}"
    - if: always() && steps.tell.outputs.run-dir != ''
      uses: actions/upload-artifact@v4
      with:
        name: schism-${{ strategy.job-index || 0 }}
        path: ${{ steps.tell.outputs.run-dir }}
