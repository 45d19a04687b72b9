# Quorate. `make` shows what there is.
GO      ?= go
BIN     := bin
OUT     := .
PROTOS  := $(shell git ls-files '*.proto')
# The commit with the tag v0.9.0 is version 0.9.0, if VERSION says so. Every other commit comes before the
# version in that file, and later ones have higher numbers, so that packages of each replace earlier ones.
RELEASE := $(shell cat VERSION)
VERSION ?= $(RELEASE)$(shell git describe --exact-match --match 'v$(RELEASE)' --dirty=. 2>/dev/null | grep -qx 'v$(RELEASE)' || \
	TZ=UTC git show -s --date=format-local:%Y%m%d%H%M%S --format=-%cd.g%h 2>/dev/null)
LDFLAGS := -X quorate/cluster.Version=$(VERSION) -X main.version=$(VERSION)
# Packages whose tests raise labs, guests and targets, and so go one at a time. They
# build the programs that they run, which Go's cache of results does not know of.
HEAVY   := ./test/...
# How many fresh seeds `make test` simulates, besides the fixed ones, and from which
# on: each commit has seeds of its own, so that what fails can be run again.
SIM_FRESH ?= 30
SIM_FROM  ?= $(shell git rev-parse --short=12 HEAD 2>/dev/null || date +%s)
# The linter and the runner of tests are pinned here and not by a tool line of go.mod:
# there their modules would choose versions for the product's own.
LINT    := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
# At most three tests that failed are run once more, and what the first run said stays
# in what is printed: on a machine that others load, a lab can come to a halt.
TESTS   := $(GO) run gotest.tools/gotestsum@v1.13.0 --format standard-quiet --rerun-fails=1 --rerun-fails-max-failures=3

# npm is installed from Debian only where there is none: it comes with Node.js, which many have from elsewhere.
NPM     := $(shell command -v npm >/dev/null || echo npm)

.DEFAULT_GOAL := help

.PHONY: help
help: ## show this
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: deps
deps:
	@.ci/packages

.PHONY: build
build: deps ## build the programs into bin/
	@mkdir -p $(BIN)
	@cluster/console/web/libraries
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/...

.PHONY: package
package: deps ## build the packages: bin/quorate_VERSION_amd64.deb and bin/quorate-VERSION.x86_64.rpm
	@.ci/packages $(NPM)
	@cluster/console/web/libraries --required
	@GO='$(GO)' LDFLAGS='$(LDFLAGS)' packaging/build '$(VERSION)' '$(abspath $(BIN))'

.PHONY: demo
demo: build ## the main job, for real, on this one machine: create, move, pull the plug
	@$(GO) build -o $(BIN)/demo ./test/demo
	@$(BIN)/demo

.PHONY: test
test: build ## all tests, end to end ones too
	@.ci/packages --tests
	$(TESTS) --packages "$$($(GO) list ./... | grep -v '^quorate/test' | tr '\n' ' ')" -- -timeout 20m
	SIM_FRESH=$(SIM_FRESH) SIM_FROM=$(SIM_FROM) $(TESTS) --packages $(HEAVY) -- -count=1 -p 1 -timeout 35m

.PHONY: scenarios
scenarios: build ## failures played on the lab and told as stories; RUN=name for some of them
	@.ci/packages fio || echo "without fio one scenario is skipped"
	$(GO) test -v -count=1 -timeout 120m ./test/scenarios -all -run 'TestScenarios/($(RUN))'

.PHONY: test-pairs
test-pairs: deps ## every ordered pair of operations on one VM, on the lab; RUN=first/second for some of them: 10 minutes
	QUORATE_PAIRS=1 $(GO) test -count=1 -parallel 4 -timeout 60m ./test/pairs -run '/$(RUN)'

.PHONY: chaos
chaos: build ## random commands and faults on the lab; SEED=n MINUTES=5 FAULTS=all WITHOUT=operations PROGRAMS=bin of another commit
	$(GO) test -v -count=1 -timeout 0 ./test/chaos -run TestChaos -args -seed $(or $(SEED),1) -minutes $(or $(MINUTES),5) \
	  -faults '$(or $(FAULTS),all)' -without '$(WITHOUT)' -bin '$(abspath $(or $(PROGRAMS),$(BIN)))'

.PHONY: race
race: deps ## all that is not end to end, under the race detector
	@.ci/packages --tests
	$(GO) test -race -timeout 20m $$($(GO) list ./... | grep -v '^quorate/test')

.PHONY: check
check: deps ## format, vet, lint, types of scripts, import directions, package docs, generated code
	@.ci/packages --tests $(NPM)
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "not formatted:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet ./...
	$(GO) test -count=1 ./test
	@$(MAKE) --no-print-directory fresh
	$(GO) run $(LINT) run ./...
	cd cluster/console/web && npm ci --ignore-scripts --silent && npm run --silent check

.PHONY: sim
sim: ## simulate clusters: the fixed seeds, or SEED=n with its story
	$(GO) run ./test/sim/run $(if $(SEED),-seed $(SEED))

.PHONY: sim-mutants
sim-mutants: ## break the product on purpose, one rule at a time: the simulator must notice
	$(GO) test -tags mutants ./test/sim -run TestMutantsAreCaught -v -timeout 60m

# What decides is pure, and is covered by its own tests and by the simulator's fixed seeds.
PURE  := ./cluster ./quorum ./migration ./csv ./csv/volume ./resources
empty :=
space := $(empty) $(empty)
comma := ,

.PHONY: cover
cover: ## how much of what decides its tests and the simulator run: 90 % at least; MISSING=1 names the rest
	@mkdir -p $(BIN)
	$(GO) test -coverprofile=$(BIN)/cover-own.out $(PURE)
	$(GO) test -run '^TestSeeds$$' -coverpkg=$(subst $(space),$(comma),$(PURE)) -coverprofile=$(BIN)/cover-sim.out ./test/sim
	$(GO) run ./test/cover $(if $(MISSING),-missing) $(BIN)/cover-own.out $(BIN)/cover-sim.out

.PHONY: sim-soak
sim-soak: ## simulate fresh seeds on all processors, for HOURS=h simulated hours
	@mkdir -p $(BIN)
	$(GO) build -o $(BIN)/sim ./test/sim/run
	$(BIN)/sim -hours $(or $(HOURS),100)

.PHONY: bench
bench: build ## figures beside what a user would pick instead
	@.ci/packages etcd-server fio glusterfs-server libvirt-clients libvirt-daemon-system pacemaker-cli-utils qemu-block-extra restic
	$(GO) build -o $(BIN)/bench-volume ./test/bench/volume
	$(BIN)/bench-volume
	$(GO) run ./test/bench/migration
	$(GO) build -o $(BIN)/ ./test/bench/consensus
	$(BIN)/consensus
	GOGC=400 $(GO) test -run '^$$' -bench Commit -benchtime 2s ./cluster/consensus
	$(GO) run ./test/bench/planner
	$(GO) run ./test/bench/backup
	$(GO) test -run '^$$' -bench Balance ./cluster

.PHONY: bench-failover
bench-failover: build ## from power cut to machine started, beside Pacemaker; CUTS=n of each, 15 minutes for 50
	@.ci/packages corosync fence-agents pacemaker pacemaker-cli-utils resource-agents
	$(GO) build -o $(BIN)/bench-failover ./test/bench/failover
	$(BIN)/bench-failover -cuts $(or $(CUTS),50)

.PHONY: test-nfs
test-nfs: deps ## a witness, a directory and a group that moves, on real NFS servers, in a machine of QEMU's: 5 minutes
	QUORATE_NFS=1 $(GO) test -count=1 -v -timeout 20m ./test/nfs

.PHONY: test-package
test-package: deps ## the package from a clone, in a new Debian: a cluster, a volume, a machine that runs
	QUORATE_FRESH=1 $(GO) test -count=1 -v -timeout 30m -run TestInFreshDebian ./test/installed

.PHONY: test-ansible
test-ansible: deps ## the Ansible role on the lab: a cluster from an inventory, another server, an upgrade: 3 minutes
	QUORATE_ANSIBLE=1 $(GO) test -count=1 -v -timeout 30m ./test/ansible

.PHONY: test-dashboard
test-dashboard: deps ## the dashboard's queries on a lab with a move and a failover; PROMETHEUS=its program: 2 minutes
	QUORATE_PROMETHEUS=$(or $(PROMETHEUS),prometheus) $(GO) test -count=1 -v -timeout 20m ./test/e2e -run TestDashboardOnALab

.PHONY: test-systemd
test-systemd: deps ## units as resources of groups on a real systemd, in a machine of QEMU's: 5 minutes
	QUORATE_SYSTEMD=1 $(GO) test -count=1 -v -timeout 20m ./test/systemd

.PHONY: test-servers
test-servers: package ## the package on two emulated Debian 13 servers with systemd and KVM; RUN=name for some parts: 35 minutes
	QUORATE_SERVERS=1 QUORATE_SERVERS_KEEP=$(KEEP) $(GO) test -count=1 -v -timeout 180m ./test/servers -run 'TestServers/($(RUN))'

.PHONY: test-nvme
test-nvme: deps ## fences, lost paths, validate and create on Linux's own target for NVMe over TCP, in a machine of QEMU's: 8 minutes
	QUORATE_NVME=1 $(GO) test -count=1 -v -timeout 35m ./test/nvme

# The tests that have a target, on one that is stricter than tgt.
.PHONY: test-lio
test-lio: deps ## the gate, fences, validation, witness and volumes on Linux's own iSCSI target, in a machine of QEMU's: 8 minutes
	QUORATE_LIO=1 $(GO) test -count=1 -p 1 -v -timeout 20m ./disk/iscsi ./disk/san
	QUORATE_LIO=1 $(GO) test -count=1 -p 1 -v -timeout 20m -run '^(TestTarget|TestWokenHostOnTgt|TestLIO)$$' ./quorum/witness ./cluster/validate ./cluster/keeper ./test/lab

.PHONY: soak-load
soak-load: build ## ten minutes with every processor busy: nobody may be taken for dead
	$(GO) test -count=1 -v -timeout 20m ./test/scenarios -run TestSoakLoad -args -soak-load 10m

.PHONY: soak-moves
soak-moves: deps ## move a busy machine back and forth MOVES=200 times, and break a move in every way at every phase: 20 minutes
	$(GO) test -count=1 -v -timeout 60m ./migration/agent -run 'TestManyMoves|TestEveryPhase' -moves $(or $(MOVES),200)

.PHONY: soak-volumes
soak-volumes: build ## two nodes write to one file of a volume, and its coordinator is lost 20 times under a machine: 7 minutes
	@.ci/packages fio || echo "without fio one part is skipped"
	$(GO) test -count=1 -v -timeout 40m ./test/scenarios -run TestSoakVolumes -args -soak-volumes $(or $(TIMES),20)

.PHONY: soak-power
soak-power: deps ## a volume's coordinator, a node, or all lose power between any two I/Os, in SEEDS=40 histories
	$(GO) test -count=1 -v -timeout 60m ./csv/mount -run TestPowerLoss -args -power-losses $(or $(SEEDS),40)

.PHONY: soak-fences
soak-fences: deps ## fence a node with 64 writes in flight: live, killed, stopped, the target restarted, on two paths, RUNS=100 of each
	QUORATE_FENCE_RUNS=$(or $(RUNS),100) $(GO) test -count=1 -v -timeout 60m ./disk/iscsi -run TestLateWrites

.PHONY: lab
lab: build ## raise a cluster in a box and leave it up
	$(BIN)/clusterlab up

.PHONY: generate
generate: ## make the protobuf code and docs/api.md anew
	@mkdir -p $(BIN)/tools $(OUT)/docs
	$(GO) build -o $(BIN)/tools/ google.golang.org/protobuf/cmd/protoc-gen-go connectrpc.com/connect/cmd/protoc-gen-connect-go
	@for p in $(PROTOS); do \
	  c=; grep -q '^service' $$p && c="--connect-go_out=$(OUT) --connect-go_opt=module=quorate"; \
	  PATH=$(CURDIR)/$(BIN)/tools:$$PATH protoc -I . --go_out=$(OUT) --go_opt=module=quorate $$c $$p || exit 1; done
	$(GO) build -o $(BIN)/tools/protoc-gen-apidoc ./test/apidoc
	@protoc -I . --plugin=$(BIN)/tools/protoc-gen-apidoc --apidoc_out=$(OUT)/docs cluster/api/apipb/api.proto

# The version of protoc is in a comment of what it writes, and does not count.
.PHONY: fresh
fresh:
	@rm -rf $(BIN)/_fresh && $(MAKE) --no-print-directory generate OUT=$(BIN)/_fresh && \
	for f in $$( (git ls-files '*.pb.go' '*.connect.go'; cd $(BIN)/_fresh; find . -name '*.go' -o -name api.md | sed 's,^\./,,') | sort -u); do \
	  diff -I '^//.*protoc  *v' $$f $(BIN)/_fresh/$$f || { echo "$$f is not what its .proto makes: run make generate"; exit 1; }; done

.PHONY: clean
clean: ## remove what was built
	rm -rf $(BIN)
