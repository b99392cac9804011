# `make` lists the targets. The text after each target's two hashes is its line in that list.
.PHONY: help demo check test test-all test-systems test-release lint baseline track-record bench soak fuzz dist

# Where the tools of the tests are installed.
export SCHISM_TOOLS ?= $(HOME)/.cache/schism-tools
# It has a Go only if that of the machine is too old.
export PATH := $(SCHISM_TOOLS)/go-nocgo/bin:$(PATH)
RELEASE = scripts/setup && cargo build --release --workspace

help: ## List these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-13s %s\n", $$1, $$2 }' Makefile

demo: ## Build, and show what three replication modes lose
	$(RELEASE)
	target/release/schism demo

check: lint ## Run the linters, and all tests that need no lab
	scripts/test no-lab

# The databases are tested on hosts made of their Debian packages.
test: lint ## Run all that CI checks: also a lab test for each mechanism
	cargo test --workspace --no-run
	target/debug/schism image build etcd redis postgresql
	scripts/test short

test-all: lint ## Also run the variants of the lab tests (an hour or two)
	@scripts/setup variants
	cargo test --workspace --no-run
	target/debug/schism image build etcd redis redis-cluster postgresql mariadb pglogical
	scripts/test

# It names the databases that it cannot fetch. The last line needs a Docker engine, and is skipped without one.
test-systems: ## Test every shipped database, Compose and Kubernetes (hours)
	@scripts/setup tests && scripts/setup dist
	test -x $(SCHISM_TOOLS)/moto/bin/moto_server || { python3 -m venv $(SCHISM_TOOLS)/moto && \
		$(SCHISM_TOOLS)/moto/bin/pip install --quiet 'moto[dynamodb]' flask flask-cors; }
	scripts/conda-tool mongodb 8.3.7 mongod && scripts/conda-tool kubernetes 1.34.3 kubelet
	cargo test --workspace --test staged --no-run
	scripts/test-databases --schism target/debug/schism
	set -e; for tests in tutorial compose:: kubernetes::; do cargo test --workspace --test staged containers::$$tests; done

# The CI templates install the last commit. Everything compiles for arm64 Linux, and all but the lab for macOS. A lab
# works without root on Debian's own kernels. The README's commands work in bare roots of Debian 12 and 13.
test-release: ## Test the package and other platforms (as root, on Debian)
	@scripts/setup dist && scripts/setup qemu
	cargo test --workspace --test quick -- --ignored ci_jobs::
	scripts/cross
	scripts/qemu
	scripts/fresh

lint: ## Run the formatter's check, the linters and the type checkers
	@scripts/setup tests
	cargo fmt --all --check
	cargo clippy --workspace --all-targets -- -D warnings
	scripts/lint

baseline: ## Check that 16 known bugs are still found (under 25 minutes)
	@scripts/setup tests
	$(RELEASE)
	scripts/baseline

# Each script continues with the runs that it left below runs/. Delete those to measure anew.
track-record: ## Measure again which bugs schism finds (many hours)
	@scripts/setup tests
	cd track-record/power/stores/walstore && CGO_ENABLED=0 go test -parallel 4
	$(RELEASE)
	scripts/bench-power
	scripts/bench-groups
	scripts/bench-bugs
	scripts/bench-bugs --blind

HISTORIES ?= $(CURDIR)/target/histories
# How the cost grows shows at several sizes.
GROWTH ?= 10000 100000 1000000
bench: ## Measure the speed of the checkers, readers and faults
	$(RELEASE)
	target/release/schism sim semi-sync raft --seeds 1..100
	scripts/bench-faults target/release/schism
	scripts/bench-cost target/release/schism
	cargo bench --bench interpreter
	cargo bench -p checkers --bench readers
	cargo bench --bench checkers -- $(GROWTH)
	cargo bench --bench report
	cargo bench --bench named -- $(HISTORIES)

# Ten million small random histories for each checker against its definition, and the
# demo's claims about seeds: asynchronous replication must lose, synchronous must not. Raft must
# survive faults of seven kinds that overlap. Last come whole runs against a store that keeps a
# ledger of the truth, and against Redis with Sentinel.
SEEDS ?= 10000000
soak: ## Run the randomised tests with far more seeds (hours)
	@scripts/setup tests
	SCHISM_SOAK_SEEDS=$(SEEDS) cargo test --release -p checkers
	SCHISM_PLANNER_SEEDS=1..100 cargo test --release -p schism --lib simulation::
	SCHISM_DAMAGE=300 cargo test --release --workspace --test quick check::damage
	cargo build --release --workspace
	target/release/schism demo --only async-leader-killed --seeds 1..20
	target/release/schism demo --only sync-leader-killed --seeds 1..20
	target/release/schism demo --only sync-leader-cut-off --seeds 1..20
	target/release/schism demo --only semi-sync-leader-cut-off --seeds 1..20
	target/release/schism run trials/every-fault.toml --seeds 1..20
	target/release/schism run trials/every-disk-fault.toml --seeds 1..20
	scripts/kill-at-random target/release/schism 50
	SCHISM_CRASHES=200 cargo test --workspace --lib -- --include-ignored --test-threads 1 host::files
	SCHISM_ORACLE_SEEDS=1..200 cargo test --workspace --test labs -- --nocapture ledger
	SCHISM_ORACLE_SEEDS=1..20 cargo test --workspace --test staged ledger
	set -e; for seed in $$(seq 10); do SCHISM_SEED=$$seed cargo test --workspace --test staged sentinel::; done

# Every reader, and the way from bytes to a verdict, against nonsense; needs a nightly compiler.
FUZZ_SECONDS ?= 600
FUZZ_TARGETS = jsonl call_lines jepsen_edn jepsen_json jepsen_log porcupine binary sessions detect_and_judge roundtrip
fuzz: ## Fuzz every reader of histories (with a nightly compiler)
	@scripts/setup
	cargo fuzz --version || cargo install --locked cargo-fuzz
	set -e; for target in $(FUZZ_TARGETS); do \
		mkdir -p checkers/fuzz/target/corpus/$$target; \
		(cd checkers && cargo +nightly fuzz run $$target fuzz/target/corpus/$$target fuzz/corpus/$$target -- \
			-max_total_time=$(FUZZ_SECONDS) -max_len=2048 -rss_limit_mb=2000 -timeout=20); \
	done

dist: ## Build an archive, a .deb and an image in target/dist
	@scripts/setup dist
	scripts/dist
