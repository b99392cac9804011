# A template for GitLab: include it, and extend .schism. The lab needs a privileged runner.
#
#   include: docs/ci/gitlab.yml
#   consistency:
#     extends: .schism
#     variables: { SCHISM_SOURCE: GIT_URL, SCHISM_TRIALS: system.toml }
#   search:
#     extends: [consistency, .schism-nightly]
.schism:
  stage: test
  timeout: 90m
  image: rust:1.100-bookworm
  variables:
    SCHISM_SOURCE: "" # the git URL of schism; not needed if your image has it
    SCHISM_REVISION: HEAD # a branch, tag or commit
    SCHISM_TRIALS: trials/*.toml
    SCHISM_TIME: 10m # well below the timeout, after which GitLab uploads no artifacts
    SCHISM_KNOWN: ""
    SCHISM_ATTACHED: "false" # true agrees that trials test attached clusters
    SCHISM_IMAGES: $CI_PROJECT_DIR/.schism/images
  cache:
    # The program, and the layers of downloaded packages. Those with your own programs and container images are in images/own.
    - &downloads
      key: schism-downloads
      when: always
      paths:
        - .schism/bin
        - .schism/.crates*
        - .schism/images/layer-*
        - .schism/images/related-*
  before_script:
    - |
      rm -rf runs/latest schism-run
      if [ -n "$SCHISM_SOURCE" ]; then
        apt-get update
        apt-get install --yes --no-install-recommends gcc libc6-dev pkg-config libssl-dev \
          openssh-server openssh-client nftables iproute2 uidmap python3-pip
        # Cargo takes no branch for a revision. It compiles nothing if the cache has this commit.
        refs=$(git ls-remote -- "$SCHISM_SOURCE")
        commit=$(awk -v name="${SCHISM_REVISION:-HEAD}" 'BEGIN { commit = name }
          { sub(/\^[{][}]$/, "", $2) }
          $2 == name || $2 == "refs/heads/" name || $2 == "refs/tags/" name { commit = $1 }
          END { print commit }' <<<"$refs")
        if ! [[ $commit =~ ^[0-9a-f]{7,}$ ]]; then
          echo "schism's repository has no branch or tag $SCHISM_REVISION; correct SCHISM_REVISION"
          exit 64
        fi
        # Away from your project, which may pin an older Rust.
        (cd / && cargo install --locked --root "$CI_PROJECT_DIR/.schism" --git "$SCHISM_SOURCE" --rev "$commit" schism)
        export PATH="$PWD/.schism/bin:$PATH"
      fi
  script:
    - rm -rf runs/latest schism-run
    - code=0 agrees= share="${SCHISM_TIME:+--time $SCHISM_TIME}"
    - if [ "${CI_NODE_TOTAL:-1}" != 1 ]; then share="$share --part $CI_NODE_INDEX/$CI_NODE_TOTAL"; fi
    - if [ "$SCHISM_ATTACHED" = true ]; then agrees=--yes; fi
    - schism run --progress plain $share ${SCHISM_AFTER:+--after "$SCHISM_AFTER"} $agrees $SCHISM_TRIALS || code=$?
    - schism image prune --unused 7d || echo "schism could not prune its images"
    - case $code in 0 | 1 | 2 | 3 | 4) ;; *) exit $code ;; esac
    - if [ -n "${SCHISM_AFTER:-}" ]; then install -D -m 644 -t "$SCHISM_AFTER" runs/latest/verdict.json; fi
    - cp -rL runs/latest schism-run
    - schism ci schism-run ${SCHISM_KNOWN:+--known "$SCHISM_KNOWN"}
  artifacts:
    when: always
    paths:
      - schism-run
    reports:
      junit: schism-run/junit.xml

# It goes on with the seeds and crash points that its last run left.
.schism-nightly:
  timeout: 3h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  variables:
    SCHISM_TIME: 2h
    SCHISM_AFTER: .schism/last
  cache:
    - *downloads
    - key: schism-progress-$CI_JOB_NAME_SLUG
      when: always
      paths:
        - .schism/last
