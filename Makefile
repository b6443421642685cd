# One entry for people: `make help`. Each target installs what it needs; stamps in .venv make the second run quick.
# Needed beforehand: Python >= 3.11 with venv, Rust >= 1.89 (rustup), a C compiler and make.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules --no-print-directory

VENV := .venv
PY := $(VENV)/bin/python
PIP_INSTALL := $(PY) -m pip install --quiet --disable-pip-version-check --no-compile
export CARGO_TARGET_DIR := $(CURDIR)/target
export VIRTUAL_ENV := $(CURDIR)/$(VENV)
# One interpreter for every build of pyo3, so that cargo and maturin do not undo each other's work.
export PYO3_PYTHON := $(CURDIR)/$(PY)
# The crate etcd-client needs protoc to build.
export PROTOC := $(CURDIR)/$(VENV)/bin/python-grpc-tools-protoc
# The extension module takes libpython's symbols from the interpreter that loads it.
export PYO3_BUILD_EXTENSION_MODULE := 1
# pyproject.toml reaches maturin through tools/build_backend.py.
export MATURIN_NO_MISSING_BUILD_BACKEND_WARNING := 1

# The first Python on PATH that is new enough; `make PYTHON=/path/to/python setup` names another.
PYTHON ?= $(shell for p in python3 python3.14 python3.13 python3.12 python3.11; do \
	"$$p" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1 && { command -v "$$p"; break; }; done)

# What a person may set.
ONLY ?=
CRATE ?=
TEST_ARGS ?=
BENCH_ARGS ?=
PYTEST_ARGS ?=
DEMO_ARGS ?=
FILES ?=
SEED ?=
KIND ?=
MINUTES ?= 1
INPUTS ?= 10000000
ORDERS ?= 20000
CASES ?= 5000
CUTS ?= 16
PYTHONS ?=
# An installation of MySQL 8, with its programs in bin/. The tests read it too.
export MYSQL_DIR ?= $(CURDIR)/.mysql
# An installation of PostgreSQL 18 with pgvector, likewise.
export PGVECTOR_DIR ?= $(CURDIR)/.pgvector

# How many cases the random tests run: "quick" or "full". The tests read it too, and default to "full" without make.
export AURORA_TEST_TIER ?= quick
ifeq ($(AURORA_TEST_TIER),quick)
# Not exported: `make test-full` starts in this tier, and would hand the small counts to its steps.
PROPTEST := PROPTEST_CASES=$(or $(PROPTEST_CASES),24) PROPTEST_RNG_SEED=$(or $(PROPTEST_RNG_SEED),1)
SEEDS ?= 32
SEEDS_BEYOND ?= 10
PYTEST_SELECTION := -m "not full_tier"
else
SEEDS ?= 200
SEEDS_BEYOND ?= 60
endif

RUST_SOURCES := $(shell find rust -name '*.rs' -o -name Cargo.toml) Cargo.toml Cargo.lock $(wildcard tools/profiles/*)
EXTENSION := python/aurora_engine/_engine.abi3.so
# Naming any test makes cargo resolve features as `make build` does, so nothing is compiled a second time.
AS_IN_TESTS := --workspace --test scale
# Every debug build goes through the wrapper, so that they share their artifacts. It lints what it compiles.
DEBUG_CARGO := RUSTC_WORKSPACE_WRAPPER="$(CURDIR)/tools/rustc_with_clippy.sh" cargo
ALL_TARGETS := --workspace --locked --lib --bins --tests
# The tests start many interpreters. Where PYTHONDONTWRITEBYTECODE is set, each would compile all its imports again.
BYTECODE := $(CARGO_TARGET_DIR)/pycache
CACHE_BYTECODE := PYTHONDONTWRITEBYTECODE= PYTHONPYCACHEPREFIX="$(BYTECODE)"
GO_TPC_VERSION := v1.0.12
PROBE := benches/peers/probe
PROBE_SOURCES := $(wildcard $(PROBE)/src/*.rs) $(PROBE)/Cargo.toml $(PROBE)/Cargo.lock $(PROBE)/pyproject.toml
PYTHON_PATHS := $(wildcard python tests tools examples benches)
# Crates that run under AddressSanitizer: all that hold or parse raw bytes, without the Python binding.
ASAN_CRATES := page redo proto control store node coordinator etcd net vector scan files engine backup os volume instance runtime session datum

##@ Use it
.PHONY: help
help: ## Show this list
	@awk 'BEGIN { FS = ":.*## " } /^##@/ { printf "\n%s\n", substr($$0, 5) } \
		/^[a-z-]+:.*## / { printf "  make %-13s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: setup
setup: $(VENV)/.dev $(VENV)/.engine ## Make .venv, install the locked tools, build the engine into it (release)

.PHONY: demo
demo: $(VENV)/.package ## Load TPC-H data, commit from threads, lose an AZ, kill -9, fail over between processes
	$(PIP_INSTALL) -c requirements/dev.txt polars pyarrow tpchgen-cli
	@if test -e $(VENV)/.engine; then $(MAKE) $(VENV)/.engine; else $(MAKE) demo-engine; fi
	$(PY) examples/demo.py $(DEMO_ARGS)

.PHONY: demo-cluster
demo-cluster: $(VENV)/.package postgres ## pgbench on six storage processes and a writer: kill a zone, then the writer, and lose nothing
	@if test -e $(VENV)/.engine; then $(MAKE) $(VENV)/.engine; else $(MAKE) demo-engine; fi
	$(PY) examples/distributed.py

##@ Check it
# Each kind of test leaves cores idle while it waits for disks, timers or its last case, so they run side by side.
# The steps that compile share a side, because cargo locks the build directory.
.PHONY: test
test: clients | $(PROTOC) ## Lints and all but the slowest tests, the random ones with small, seeded counts (what CI runs)
	@CLIPPY_PASS=build tools/run_steps.sh build+dev-tools test-rust,sim,lint+test-python

.PHONY: test-full
test-full: clients | $(PROTOC) ## Every test, with the full counts of random cases, and generated SQL against PostgreSQL
	@AURORA_TEST_TIER=full tools/run_steps.sh build+dev-tools test-rust,sim+test-python

.PHONY: test-long
test-long: ## Hours: 10,000 simulator seeds, a 30-minute soak, fuzzing, thread interleavings, AddressSanitizer, power cuts
	@AURORA_TEST_TIER=full SEEDS=10000 SEEDS_BEYOND=1000 SIM_PROFILE=release MINUTES=30 CUTS=100 \
		tools/run_steps.sh sim soak fuzz shuttle test-scans asan test-power

# One build serves the Rust tests, the simulator and the Python tests. The simulator's injected bugs are compiled into
# it, switched off. `make setup` and the wheel build the binding alone, so they have none.
.PHONY: build
build: | $(PROTOC) ## Debug build of the workspace and its tests
	@# rustc is faster if its allocator uses huge pages.
	MALLOC_CONF=thp:always $(DEBUG_CARGO) build $(ALL_TARGETS)

# Rust's test harness has no time limit. It names a test that runs for over a minute, and this ends its program.
END_HUNG_TESTS := --config 'target."cfg(all())".runner = "timeout --foreground --verbose 20m"'

.PHONY: test-rust
test-rust: $(VENV)/.dev ## Rust tests; CRATE=store for one crate, TEST_ARGS=name for some tests
	$(PROPTEST) $(DEBUG_CARGO) test --locked $(END_HUNG_TESTS) $(if $(CRATE),-p aurora-$(CRATE),--workspace) --no-fail-fast \
		-- --test-threads=4 $(TEST_ARGS)

.PHONY: test-python
test-python: debug-engine ## Python tests, examples and docs; PYTEST_ARGS="tests/query -k name"
	@# Fills an empty cache once, or every worker would compile the same modules. The run below reports any error.
	@test -d "$(BYTECODE)" || $(CACHE_BYTECODE) $(PY) -m pytest --collect-only $(PYTEST_ARGS) >/dev/null || true
	$(CACHE_BYTECODE) $(PY) -m pytest --numprocesses=3 --dist=worksteal $(or $(PYTEST_ARGS),--durations=20 $(PYTEST_SELECTION))

.PHONY: test-scans
test-scans: debug-engine ## CASES=n new random tables and queries against DuckDB and pyarrow; SEED=n draws the same again
	AURORA_TEST_TIER=full SCAN_CASES=$(CASES) $(PY) -m pytest tests/query/test_scan_differential.py --numprocesses=2 \
		--timeout=0 -o faulthandler_timeout=0 $(if $(SEED),--hypothesis-seed=$(SEED)) $(PYTEST_ARGS)

.PHONY: test-power
test-power: debug-engine etcd disk-tools ## CUTS=n simulated power cuts for each recording, as root; SEED=n; ONLY="kills xfs" for some scenarios
	PATH="$$PATH:/usr/sbin" $(CACHE_BYTECODE) $(PY) -m tests.power --cuts $(CUTS) $(if $(SEED),--seed $(SEED)) $(ONLY)

.PHONY: test-apps
test-apps: setup postgres pgvector mysql $(VENV)/.lock ## Real applications on PostgreSQL or MySQL and on ours; a full run rewrites the compatibility page; ONLY="rails django:schema"
	$(PY) -m tests.apps $(or $(ONLY),--timed --publish)
	$(if $(ONLY),,$(PY) -m tests.apps.aws_driver)

SIM_PROFILE ?= debug
SIM = target/$(SIM_PROFILE)/aurora-sim $(if $(KIND),--kind $(KIND))

.PHONY: sim
sim: $(VENV)/.dev ## SEEDS=n simulator runs from seed 0, or a trace of SEED=n; KIND=name; SIM_PROFILE=release for many
	$(if $(filter release,$(SIM_PROFILE)),cargo build --release -p aurora-sim,$(DEBUG_CARGO) build $(AS_IN_TESTS)) \
		--locked --bin aurora-sim
	$(SIM) $(if $(SEED),--trace --seeds $(SEED),--seeds 0..$(SEEDS))
	@# Faults outside the fault model: the volume may stop, but it must say so.
	$(if $(SEED),,$(SIM) --beyond --seeds 0..$(SEEDS_BEYOND))

.PHONY: sim-scale
sim-scale: | $(PROTOC) ## What volumes of 13,107 groups on 6, 60 and 1,000 nodes cost, as tables
	cargo run --locked --release -p aurora-sim -- --scale
	cargo test --locked --release -p aurora-runtime --lib the_status_of_the_largest_volume -- --nocapture

.PHONY: sim-mutations
sim-mutations: ## Each injected bug until the simulator catches it, as a table
	cargo run --locked --release -p aurora-sim -- --mutations --seeds 0..2000

.PHONY: shuttle
shuttle: build ## ORDERS=n thread interleavings for each scenario of latches and locks, and each injected bug; SEED=n for others
	for program in target/debug/shuttle-engine target/debug/shuttle-runtime; do \
		$$program --iterations $(ORDERS) $(if $(SEED),--seed $(SEED)); $$program --mistakes; done

.PHONY: fuzz
fuzz: | $(PROTOC) ## INPUTS=n wrong inputs for every decoder that reads disk or network; SEED=n for others
	cargo run --locked --release -p aurora-fuzz -- --inputs $(INPUTS) $(if $(SEED),--seed $(SEED))

.PHONY: soak
soak: setup ## MINUTES=n of workloads with checkers on a real disk, under db.faults and kill -9; SEED=n
	$(PY) -m tests.soak --minutes $(MINUTES) $(if $(SEED),--seed $(SEED))

# "check" is quicker on its own. After `make build`, "build" compiles nothing and only repeats the warnings.
CLIPPY_PASS ?= check

.PHONY: clippy
clippy: | $(PROTOC)
	warnings=$$($(DEBUG_CARGO) $(CLIPPY_PASS) --quiet $(ALL_TARGETS) 2>&1) && test -z "$$warnings" || \
		{ echo "$$warnings" >&2; exit 1; }

.PHONY: lint
lint: $(VENV)/.dev clippy ## Formatting, clippy, ruff, mypy, and the direction of dependencies
	cargo fmt --check
	cargo fmt --check --manifest-path $(PROBE)/Cargo.toml
	$(PY) tools/check_layers.py
	$(PY) tools/check_python_layers.py
	$(PY) -m ruff check $(PYTHON_PATHS)
	$(PY) -m ruff format --check $(PYTHON_PATHS)
	$(PY) -m mypy
	$(PY) -m mypy --config-file= --strict tools

.PHONY: asan
asan: | $(PROTOC) ## The Rust tests under AddressSanitizer (needs a nightly toolchain)
	RUSTFLAGS=-Zsanitizer=address cargo +nightly test --locked --target x86_64-unknown-linux-gnu --lib --tests \
		$(addprefix -p aurora-,$(ASAN_CRATES))

##@ Measure it
.PHONY: bench
bench: setup $(if $(ONLY),$(if $(findstring mysql,$(ONLY))$(findstring serve,$(ONLY)),mariadb) $(if $(findstring serve,$(ONLY)),postgres go-tpc) $(if $(findstring vectors,$(ONLY))$(findstring subs,$(ONLY))$(findstring large_tr,$(ONLY)),postgres pgvector),mariadb postgres pgvector go-tpc) $(VENV)/.peers $(VENV)/.probe ## Compare with other engines; a full run rewrites the published figures; ONLY=commit for one group
	$(PY) -m benches.run $(if $(ONLY),--only $(ONLY)) $(BENCH_ARGS)

.PHONY: go-tpc
go-tpc: ## Install go-tpc, which runs TPC-C for the benchmarks, into .go-tpc (needs Go)
	@test "$$(cat .go-tpc/version 2>/dev/null)" != $(GO_TPC_VERSION) || exit 0; \
	command -v go >/dev/null || { echo "go-tpc is built with Go, which is not on PATH; see https://go.dev/dl" >&2; exit 1; }; \
	set -x; GOBIN="$(CURDIR)/.go-tpc" go install github.com/pingcap/go-tpc/cmd/go-tpc@$(GO_TPC_VERSION); \
	echo $(GO_TPC_VERSION) > .go-tpc/version

.PHONY: bench-quick
bench-quick: ## Most of the README's figures, in about ten minutes; publishes nothing
	$(MAKE) bench ONLY=serve_tpc,serve_shapes,commit1,tpch,shared BENCH_ARGS="--rounds 3 $(BENCH_ARGS)"

.PHONY: bench-suite
bench-suite: setup ## The pytest-benchmark suites, for comparing releases (--benchmark-compare)
	$(PY) -m pytest benches --benchmark-only --benchmark-autosave $(PYTEST_ARGS)

##@ Work on it
.PHONY: fmt
fmt: $(VENV)/.dev ## Format Rust and Python
	cargo fmt
	cargo fmt --manifest-path $(PROBE)/Cargo.toml
	$(PY) -m ruff check --fix-only $(PYTHON_PATHS)
	$(PY) -m ruff format $(PYTHON_PATHS)

PROFILE = tools/profiles/rustc-$(word 2,$(shell rustc --version)).profdata.gz
LLVM_PROFDATA ?= $(shell rustc --print target-libdir)/../bin/llvm-profdata

.PHONY: profile
profile: dev-tools ## Record the profile that guides release builds; LLVM_PROFDATA=path if rustup has no llvm-tools
	@command -v "$(LLVM_PROFDATA)" >/dev/null || rustup component add llvm-tools
	AURORA_RECORD_PROFILE=1 cargo build --release --locked -p aurora-py --target-dir target/recording
	install target/recording/release/lib_engine.so $(EXTENSION)
	@rm -f $(VENV)/.engine
	@# Cargo notices a changed profile, but not the first one for a version of rustc.
	test -e $(PROFILE) || cargo clean --release
	LLVM_PROFILE_FILE=/dev/null $(PY) -m benches.training "$(LLVM_PROFDATA)" $(PROFILE)
	$(MAKE) setup

.PHONY: record-sql
record-sql: debug-engine pgvector ## Record PostgreSQL's answers in tests/sql/cases; FILES=path for some files
	$(PY) -m tests.sql.record $(FILES)

.PHONY: record-mysql
record-mysql: debug-engine mysql ## Record MySQL's answers in tests/mysql/cases; FILES=path for some files
	$(PY) -m tests.mysql.record $(FILES)

# Installs a package of Debian's.
APT_INSTALL = { \
	command -v apt-get >/dev/null || { echo "$(1) is needed: install it with your system's packages" >&2; exit 1; }; \
	sudo=$$(test "$$EUID" = 0 || echo sudo); \
	$$sudo apt-get update --quiet; \
	$$sudo env DEBIAN_FRONTEND=noninteractive apt-get install --quiet --yes --no-install-recommends $(1); }

.PHONY: postgres
postgres: ## Install Debian's PostgreSQL, for the benchmarks and the examples, if there is none
	@compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || command -v initdb >/dev/null || $(call APT_INSTALL,postgresql)

.PHONY: pgvector
pgvector: ## Install conda-forge's PostgreSQL 18 with pgvector into .pgvector, the reference for the SQL tests; PGVECTOR_DIR=path names another
	@test -x "$(PGVECTOR_DIR)/bin/initdb" || { \
		command -v micromamba >/dev/null || { echo "$(call NO_MICROMAMBA,PostgreSQL 18,PGVECTOR_DIR)" >&2; exit 1; }; \
		micromamba create --quiet --yes --prefix "$(PGVECTOR_DIR)" --override-channels --channel conda-forge \
			'pgvector=0.8.*' 'postgresql=18.*'; }

.PHONY: mysql
mysql: ## Install conda-forge's MySQL 8 into .mysql, the reference for the MySQL tests; MYSQL_DIR=path names another
	@test -x "$(MYSQL_DIR)/bin/mysqld" || { \
		command -v micromamba >/dev/null || { echo "$(call NO_MICROMAMBA,MySQL 8,MYSQL_DIR)" >&2; exit 1; }; \
		micromamba create --quiet --yes --prefix "$(MYSQL_DIR)" --override-channels --channel conda-forge \
			'mysql-server=8.*' 'mysql-client=8.*'; }

NO_MICROMAMBA = $(1) is installed with micromamba, which is not on PATH; install it, or set $(2) to an installation

.PHONY: mariadb
mariadb: ## Install Debian's MariaDB, the peer of the MySQL benchmarks, and sysbench, if they are missing
	@PATH="$$PATH:/usr/sbin" command -v mariadbd >/dev/null || $(call APT_INSTALL,mariadb-server-core)
	@command -v my_print_defaults >/dev/null || $(call APT_INSTALL,mariadb-client-core)
	@command -v sysbench >/dev/null || $(call APT_INSTALL,sysbench)

.PHONY: etcd
etcd: ## Install Debian's etcd, which holds the manifest of a distributed cluster, if there is none
	@command -v etcd >/dev/null || $(call APT_INSTALL,etcd-server)

.PHONY: disk-tools
disk-tools: ## Install Debian's programs for the simulated power cuts, where they are missing
	@PATH="$$PATH:/usr/sbin" command -v mkfs.ext4 >/dev/null || $(call APT_INSTALL,e2fsprogs)
	@PATH="$$PATH:/usr/sbin" command -v mkfs.xfs >/dev/null || $(call APT_INSTALL,xfsprogs)
	@PATH="$$PATH:/usr/sbin" command -v mkfs.btrfs >/dev/null || $(call APT_INSTALL,btrfs-progs)
	@PATH="$$PATH:/usr/sbin" command -v ip >/dev/null || $(call APT_INSTALL,iproute2)
	@command -v strace >/dev/null || $(call APT_INSTALL,strace)

.PHONY: chromium
chromium: ## Install Debian's Chromium, which the console's tests drive, if there is none
	@command -v chromium >/dev/null || command -v chromium-browser >/dev/null || $(call APT_INSTALL,chromium fonts-inter fonts-dejavu-core)

.PHONY: screenshot
screenshot: setup chromium ## Make the README's picture of the console, from five minutes of a real cluster
	$(PY) -m tests.console.screenshot docs/console.png

# The package is only unpacked, because installing it would start a Prometheus server. Newer Debians have a package promtool.
.PHONY: promtool
promtool: ## Unpack Debian's promtool, which checks the alert rules, into .promtool, if there is none
	@command -v promtool >/dev/null || test -x .promtool/promtool || { \
		command -v apt-get >/dev/null || { echo "promtool is needed: install Prometheus with your system's packages" >&2; exit 1; }; \
		$$(test "$$EUID" = 0 || echo sudo) apt-get update --quiet; \
		mkdir -p .promtool; cd .promtool; \
		apt-get download --quiet promtool 2>/dev/null || apt-get download --quiet prometheus; \
		dpkg-deb --fsys-tarfile *.deb | tar --extract --strip-components=3 ./usr/bin/promtool; rm *.deb; }

.PHONY: clients
clients: postgres etcd promtool chromium $(VENV)/.mysqlclient ## Install the clients that the server's tests run, where they are missing; JDBC_JAR=path names the driver
	@PATH="$$PATH:/usr/sbin" command -v ip >/dev/null || $(call APT_INSTALL,iproute2)
	@command -v javac >/dev/null || $(call APT_INSTALL,default-jdk-headless)
	@test -f "$${JDBC_JAR:-/usr/share/java/postgresql.jar}" || $(call APT_INSTALL,libpostgresql-jdbc-java)
	@command -v sysbench >/dev/null || $(call APT_INSTALL,sysbench)
	@! test -d /usr/lib/postgresql || compgen -G '/usr/lib/postgresql/*/lib/wal2json.so' >/dev/null || \
		$(call APT_INSTALL,postgresql-$$(ls /usr/lib/postgresql | sort -n | tail -1)-wal2json)
	@if command -v micromamba >/dev/null || test -x "$(MYSQL_DIR)/bin/mysqld"; then $(MAKE) mysql; \
		else echo "$(call NO_MICROMAMBA,MySQL 8,MYSQL_DIR). The tests that need it will be skipped." >&2; fi
	@if command -v micromamba >/dev/null || test -x "$(PGVECTOR_DIR)/bin/initdb"; then $(MAKE) pgvector; \
		else echo "$(call NO_MICROMAMBA,PostgreSQL 18,PGVECTOR_DIR). The tests that need it will be skipped." >&2; fi

.PHONY: docs
docs: $(VENV)/.docs ## Render docs/ into site/
	$(PY) -m mkdocs build --strict

.PHONY: lock
lock: $(VENV)/.lock ## Resolve requirements/*.in into exact versions
	for set in requirements/dev requirements/dist requirements/docs benches/peers/requirements; do \
		$(VENV)/bin/uv pip compile --quiet --upgrade --universal --python-version 3.11 --no-emit-index-url \
			--no-emit-find-links --custom-compile-command 'make lock' $$set.in -o $$set.txt; done

.PHONY: clean
clean: ## Remove everything that was built or installed here
	rm -rf target .venv .apps .mysql .pgvector .promtool dist site demo-data .go-tpc .bench-data .benchmarks .pytest_cache .mypy_cache .ruff_cache .hypothesis
	rm -f bench-report.json python/aurora_engine/*.so
	find $(PYTHON_PATHS) -name __pycache__ -type d -prune -exec rm -rf {} +

##@ Release it
# maturin looks for zig in the first Python on PATH.
MATURIN := PATH="$(CURDIR)/$(VENV)/bin:$$PATH" maturin
VERSION = $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)

.PHONY: dist
dist: micromamba postgres sdist wheel ## Build the source distribution and the wheel into dist/, and check the wheel
	$(MAKE) check-wheel

.PHONY: sdist
sdist: $(VENV)/.dist ## Pack the source distribution, from the files that git tracks
	rm -f dist/aurora_engine-*.tar.gz
	$(MATURIN) sdist --out dist

# zig links against the symbols of glibc 2.28, whichever version this machine has.
.PHONY: wheel
wheel: $(VENV)/.dist ## Build the wheel into dist/ (release profile with link-time optimisation, stripped, for glibc 2.28 and newer)
	rm -f dist/aurora_engine-*.whl
	@# A wrapper such as sccache would replace the one that applies the stored profile.
	unset RUSTC_WRAPPER; CARGO_PROFILE_RELEASE_LTO=thin $(MATURIN) build --release --zig --compatibility manylinux_2_28 --auditwheel check --out dist

.PHONY: check-wheel
check-wheel: micromamba postgres | $(PY) ## Try the wheel in a clean environment of each Python; PYTHONS="3.11 3.12" for some
	$(PY) tools/check_wheel.py dist/aurora_engine-*.whl $(PYTHONS)

.PHONY: image
image: wheel ## Build the container image that deploy/kubernetes.yaml names (needs Docker)
	docker build --tag aurora-engine:$(VERSION) .

.PHONY: version
version: ## Print the version
	@echo $(VERSION)

.PHONY: micromamba
micromamba:
	@command -v micromamba >/dev/null || \
		{ echo "the wheel is checked with micromamba, which is not on PATH; install it, or use make wheel" >&2; exit 1; }

# Stamps: what is installed in .venv, and from what.
$(PY):
	@test -n "$(PYTHON)" || { echo "Python 3.11 or newer is needed; none is on PATH (PYTHON=/path/to/python names one)" >&2; exit 1; }
	@command -v cargo >/dev/null || { echo "Rust 1.89 or newer is needed: no cargo on PATH (see https://rustup.rs)" >&2; exit 1; }
	"$(PYTHON)" -m venv $(VENV)

$(PROTOC): requirements/dev.txt | $(PY)
	$(PIP_INSTALL) -c requirements/dev.txt grpcio-tools
	@touch $@

$(VENV)/.dev: requirements/dev.txt | $(PROTOC)
	grep -v '^mysqlclient==' requirements/dev.txt > $(VENV)/dev.txt
	$(PIP_INSTALL) -r $(VENV)/dev.txt
	@touch $@

# It has no wheel and needs a client library to build, so only the targets that run it install it.
$(VENV)/.mysqlclient: requirements/dev.txt | $(PY)
	@command -v pkg-config >/dev/null || $(call APT_INSTALL,pkg-config)
	@pkg-config --exists libmariadb || pkg-config --exists mysqlclient || $(call APT_INSTALL,libmariadb-dev)
	$(PIP_INSTALL) -c requirements/dev.txt mysqlclient
	@touch $@

# The package is installed in place: a .pth file names python/, and the extension module is copied there.
$(VENV)/.package: requirements/dev.txt pyproject.toml | $(PROTOC)
	$(PIP_INSTALL) -c requirements/dev.txt maturin tqdm
	site=$$($(PY) -c 'import site; print(site.getsitepackages()[0])'); \
		$(VENV)/bin/maturin pep517 write-dist-info --metadata-directory "$$site" -i $(PY) >/dev/null; \
		echo "$(CURDIR)/python" > "$$site/aurora_engine.pth"
	@touch $@

# `install` replaces the file, so processes that have the old one mapped keep running.
$(VENV)/.engine: $(VENV)/.package $(RUST_SOURCES)
	cargo build --release --locked -p aurora-py
	install target/release/lib_engine.so $(EXTENSION)
	@touch $@

.PHONY: demo-engine
demo-engine: $(VENV)/.package
	cargo build --profile demo --locked -p aurora-py
	install target/demo/lib_engine.so $(EXTENSION)
	@rm -f $(VENV)/.engine
	@printf '\n%s\n%s\n' "This build is only partly optimised, so the rates below are too low and the times too long." \
		"'make setup demo' uses the release build, which takes longer to compile."

.PHONY: dev-tools
dev-tools: $(VENV)/.dev $(VENV)/.package

.PHONY: debug-engine
debug-engine: dev-tools
	$(DEBUG_CARGO) build --locked $(AS_IN_TESTS) --lib
	install target/debug/lib_engine.so $(EXTENSION)
	@rm -f $(VENV)/.engine

$(VENV)/.peers: benches/peers/requirements.txt | $(PY)
	$(PIP_INSTALL) -r benches/peers/requirements.txt
	@touch $@

$(VENV)/.probe: $(PROBE_SOURCES) $(VENV)/.dev
	$(VENV)/bin/maturin develop --release --locked --quiet -m $(PROBE)/Cargo.toml
	@touch $@

$(VENV)/.dist: requirements/dev.txt requirements/dist.txt | $(PROTOC)
	$(PIP_INSTALL) -c requirements/dev.txt -r requirements/dist.txt maturin
	@touch $@

$(VENV)/.docs: requirements/docs.txt | $(PY)
	$(PIP_INSTALL) -r requirements/docs.txt
	@touch $@

$(VENV)/.lock: | $(PY)
	$(PIP_INSTALL) uv
	@touch $@
