# Quorate. `make` lists the targets.
GO      ?= go
BIN     := bin
OUT     := .
PREFIX  ?= /usr/local
PROTOS  := $(shell git ls-files '*.proto')
# The commit with the tag v0.9.0 is version 0.9.0, if VERSION says so. Every other commit comes before the
# version in that file, and later ones have higher numbers, so that packages of each replace earlier ones.
RELEASE := $(shell cat VERSION)
VERSION ?= $(RELEASE)$(shell git describe --exact-match --match 'v$(RELEASE)' --dirty=. 2>/dev/null | grep -qx 'v$(RELEASE)' || \
	TZ=UTC git show -s --abbrev=8 --date=format-local:%Y%m%d%H%M%S --format=-%cd.g%h 2>/dev/null)
LDFLAGS := -X quorate/cluster.Version=$(VERSION) -X main.version=$(VERSION)
# Packages whose tests start a lab. They run one at a time and not beside others, because a lab can fail from load alone.
# The lab of test/trio is three nodes in one process. Only these packages and node/noded, whose leases last 0.6 s, are retried.
LAB     := ./test/e2e ./test/scenarios ./test/chaos ./test/lab ./test/trio
RETRY   := -retry '^quorate/(test/(e2e|scenarios|chaos|lab|trio)|node/noded)$$'
# Packages whose tests compute for long and do not depend on time. They use the CPU time that the labs leave idle.
COMPUTING := ./test/sim ./test ./test/installed ./cluster ./csv ./csv/volume ./resources ./quorum ./migration
# The other packages that take longest. They start first, so that the short ones fill the gaps.
LONGEST := ./resources/vm ./migration/agent ./node/web ./node/noded ./node/clusterd ./host/disk/iscsi
# Packages whose tests need root or QEMU throughout, or mostly wait for real time. `make quick` leaves them out.
NOT_QUICK := ^quorate/(test/|node/(agent/checkpoint|web|noded|clusterd)$$|csv/mount|host/disk/iscsi|migration/agent|protection/(capture|store)$$|resources/(vm|service)$$)
# The packages that build QEMU's command line or send commands to it.
WITH_QEMU := ./resources/vm/... ./host/qemu/qmp ./host/qemu/qemucaps ./host/qemu/qga ./protection/capture ./migration/agent ./node/agent/checkpoint \
	./node/agent/fill ./node/agent/survey ./node/agent
# The number of fresh simulator seeds, and the first one. Each commit has its own seeds, so a failure can be reproduced.
SIM_FRESH ?= 3
SIM_FROM  ?= $(shell git rev-parse --short=12 HEAD 2>/dev/null || date +%s)
# The linter is pinned here and not by a tool line in go.mod, where its modules would choose versions for the product's own.
LINT    := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
# If CI is set, a test that is skipped for a missing program or privilege fails the run.
RUNNER  := $(GO) run ./test/runner $(if $(CI),-strict) $(if $(SLOWEST),-slowest $(SLOWEST)) $(if $(EVENTS),-log $(EVENTS))
TEST         := $(RUNNER) -- -count=1 -vet=off
VERBOSE_TEST := $(RUNNER) -v -- -count=1 -vet=off

# The product's packages that start goroutines or use locks, in their code or in their tests.
CONCURRENT = $(addprefix ./,$(sort $(dir $(shell git grep -lE '^\s*go [a-z]|\.Go\b|sync\.(RW)?Mutex' -- '*.go' ':!test/' ':!*.pb.go'))))
# The packages with tests that need a server.
WITH_SERVERS = $(addprefix ./,$(sort $(dir $(shell git grep -lE '^func Test\w+WithServer\b' -- '*_test.go'))))
RACE_FLAGS ?= -short
# The packages that take longest under the race detector, mostly in other programs or in the kernel. CI has no time for them.
SLOW_RACE := ./node/agent/checkpoint/ ./node/web/ ./node/noded/ ./cmd/% ./csv/mount/ ./host/disk/% ./migration/% ./protection/% ./resources/%

# The oldest supported release of Node.js, as in node/web/tools/package.json. Debian's package is older, so it is not installed.
NODE_MAJOR := 26

.DEFAULT_GOAL := help

.PHONY: help
help: ## show this
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: deps
deps:
	@.ci/packages

.PHONY: lab-deps
lab-deps:
	@.ci/packages --lab

.PHONY: node-deps
node-deps:
	@found=$$(node --version 2>/dev/null); major=$${found%%.*}; [ "$${major#v}" -ge $(NODE_MAJOR) ] 2>/dev/null || \
	  { echo "Node.js $(NODE_MAJOR) is missing (found: $${found:-none}). Install it from https://nodejs.org, and add it to PATH." >&2; exit 1; }
	@command -v npm >/dev/null || { echo "npm is missing. It comes with Node.js $(NODE_MAJOR) from https://nodejs.org." >&2; exit 1; }

.PHONY: test-deps
test-deps: node-deps
	@.ci/packages --tests
	@cd node/web/tools && npm ci --ignore-scripts --loglevel=error >/dev/null
	@node/web/tools/libraries --required

.PHONY: build
build: deps ## build the programs into bin/
	@mkdir -p $(BIN)
	@node/web/tools/libraries
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/...

.PHONY: package
package: node-deps deps ## build the .deb, the .rpm, and the archives with clusterctl for Windows and macOS, in bin/
	@.ci/packages zip
	@node/web/tools/libraries --required
	@GO='$(GO)' LDFLAGS='$(LDFLAGS)' packaging/build '$(VERSION)' '$(abspath $(BIN))'
	@GO='$(GO)' LDFLAGS='$(LDFLAGS)' packaging/clients '$(VERSION)' '$(abspath $(BIN))'

.PHONY: iso-deps
iso-deps:
	@.ci/packages debian-archive-keyring dosfstools mmdebstrap mtools openssl squashfs-tools xorriso

.PHONY: iso
iso: iso-deps ## build the installer's ISO image and the update file, in bin/; KEY=file signs them; needs root
	@$(MAKE) --no-print-directory package CLIENTS=
	@GO='$(GO)' LDFLAGS='$(LDFLAGS)' packaging/iso/build '$(VERSION)' '$(abspath $(BIN))'

.PHONY: install
install: node-deps deps ## build and install what the packages contain, in DESTDIR and PREFIX=/usr/local; the settings go to /etc/quorate
	@node/web/tools/libraries --required
	@GO='$(GO)' LDFLAGS='$(LDFLAGS)' packaging/install '$(abspath $(BIN))' '$(DESTDIR)' '$(PREFIX)'

.PHONY: sources
sources: deps ## the archive of sources that must be published beside the packages, and beside the ISO image if bin/ has one
	@mkdir -p $(BIN)
	@packaging/sources '$(VERSION)' '$(abspath $(BIN))'

.PHONY: release
release: ## build all that users download from the last commit, in bin/release; KEY=file signs the image; needs root
	@packaging/release '$(abspath $(BIN))/release'

.PHONY: demo
demo: lab-deps build ## a live demo on this host: create a cluster, migrate a VM, cut the switch and the power
	@$(GO) build -o $(BIN)/demo ./test/demo
	@$(BIN)/demo

.PHONY: quick
quick: deps ## the tests that need neither root nor QEMU
	$(GO) run ./test/runner -- -short -vet=off -p=4 $$($(GO) list ./... | grep -Ev '$(NOT_QUICK)')

.PHONY: test
test: test-deps build ## the tests of all packages, the simulator, the end-to-end tests and the main scenarios
	SIM_FRESH=$(SIM_FRESH) SIM_FROM=$(SIM_FROM) $(RUNNER) $(RETRY) -- \
	  -background -count=1 -vet=off -p=2 -timeout=$(if $(QUORATE_ALL),180m,60m) $(COMPUTING) + \
	  -count=1 -vet=off -p=1 -parallel=3 -timeout=60m $(LAB) + -count=1 -vet=off -p=3 -parallel=4 -timeout=$(if $(QUORATE_ALL),60m,25m) $(LONGEST) ./...

.PHONY: test-with-servers
test-with-servers: ## the tests that need sshd, PostgreSQL, Samba, OpenLDAP or Pebble; their packages are installed, and may start these servers
	@.ci/packages --servers
	QUORATE_WITH_SERVERS=1 $(TEST) -run='WithServer$$' $(WITH_SERVERS)

.PHONY: test-all
test-all: ## every suite, with a table of the results; continues an interrupted run on the same source; SUITES=names for some of them
	@$(GO) build -o $(BIN)/tools/ ./test/all
	@$(BIN)/tools/all $(BIN)/test-all '$(SUITES)'

.PHONY: test-results
test-results: ## the table of `make test-all` so far
	@$(GO) run ./test/all -table $(BIN)/test-all

.PHONY: fuzz
fuzz: deps ## run all fuzzers, for MINUTES=10 together
	@test/fuzz $(or $(MINUTES),10)

.PHONY: scenarios
scenarios: lab-deps build ## failure scenarios on the lab, with a log of each step; RUN=name for some of them; installs sshd: up to two hours
	@.ci/packages --tests openssh-server
	$(VERBOSE_TEST) -timeout=180m ./test/scenarios -all -run='TestScenarios/($(RUN))'

.PHONY: test-pairs
test-pairs: lab-deps ## every ordered pair of operations on one VM, on the lab; RUN=first/second for some of them: half an hour
	QUORATE_PAIRS=1 $(TEST) -parallel=4 -timeout=90m ./test/pairs -skip=TestEveryState -run='/$(RUN)'

.PHONY: test-states
test-states: lab-deps ## every operation on a VM in every state, on the lab; RUN=state/operation for some of them
	QUORATE_PAIRS=1 $(TEST) -parallel=4 -timeout=60m ./test/pairs -run='TestEveryState/$(RUN)'

.PHONY: test-year
test-year: lab-deps ## a company's year on the lab, from the third release on, with a clock that jumps from night to night: half an hour
	QUORATE_YEAR=1 $(VERBOSE_TEST) -timeout=90m ./test/year

.PHONY: chaos
chaos: lab-deps ## random commands and faults on the lab; SEED=n MINUTES=5 FAULTS=all WITHOUT=operations PROGRAMS=bin of another commit
	$(VERBOSE_TEST) -timeout=0 ./test/chaos -run=TestChaos -seed=$(or $(SEED),1) -minutes=$(or $(MINUTES),5) \
	  -faults='$(or $(FAULTS),all)' -without='$(WITHOUT)' -bin='$(abspath $(PROGRAMS))'

.PHONY: race
race: test-deps ## the packages with goroutines under the race detector, without the longest tests; RACE_FLAGS= for all
	$(RUNNER) -- -race $(RACE_FLAGS) -count=1 -vet=off -p=3 -parallel=4 -timeout=$(if $(RACE_FLAGS),40m,80m) $(CONCURRENT)

.PHONY: race-quick
race-quick: ## the same without the packages that take longest
	@$(MAKE) --no-print-directory race CONCURRENT='$(filter-out $(SLOW_RACE),$(CONCURRENT))'

.PHONY: check
check: lint accessible ## `make lint accessible`, and the rules of the repository: import directions, package docs, the manual
	$(TEST) ./test

.PHONY: lint
lint: test-deps ## format, lint with the checks of go vet, types of scripts, generated code
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "not formatted:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	@$(MAKE) --no-print-directory fresh
	GOGC=300 $(GO) run $(LINT) run ./...
	cd node/web/tools && npm run --silent check

.PHONY: accessible
accessible: test-deps ## the accessibility of the console's pages, in a browser
	QUORATE_ALL=1 $(TEST) -timeout=30m ./node/web -run=TestPagesAreAccessible

.PHONY: sim
sim: deps ## simulate clusters: the fixed seeds, or SEED=n with its event log
	$(GO) run ./test/sim/run $(if $(SEED),-seed $(SEED))

.PHONY: sim-mutants
sim-mutants: deps ## inject one bug at a time into the product: the simulator must detect each
	$(VERBOSE_TEST) -tags=mutants ./test/sim -run=TestMutantsAreCaught -timeout=60m
	$(VERBOSE_TEST) -tags=mutants ./node/api -run=TestMutantsAreCaught

# The decision logic is pure, and is covered by its own tests and by the simulator's fixed seeds.
PURE  := ./cluster ./node/noded/lease/storagelease ./quorum ./migration ./csv ./csv/volume ./resources
empty :=
space := $(empty) $(empty)
comma := ,

.PHONY: cover
cover: deps ## coverage of the decision logic by its tests and the simulator: at least 90 %; MISSING=1 lists uncovered lines
	@mkdir -p $(BIN)
	$(GO) test -coverprofile=$(BIN)/cover-own.out $(PURE)
	QUORATE_ALL=1 $(GO) test -run '^TestSeeds$$' -coverpkg=$(subst $(space),$(comma),$(PURE)) -coverprofile=$(BIN)/cover-sim.out ./test/sim
	$(GO) run ./test/cover $(if $(MISSING),-missing) $(BIN)/cover-own.out $(BIN)/cover-sim.out

.PHONY: sim-soak
sim-soak: deps ## simulate fresh seeds on all CPUs, for HOURS=h simulated hours
	@mkdir -p $(BIN)
	$(GO) build -o $(BIN)/sim ./test/sim/run
	$(BIN)/sim -hours $(or $(HOURS),100)

.PHONY: bench
bench: lab-deps build ## benchmarks against the alternatives
	@.ci/packages chromium etcd-server fio glusterfs-server libvirt-clients libvirt-daemon-system pacemaker-cli-utils qemu-block-extra restic
	$(GO) build -o $(BIN)/bench-volume ./test/bench/volume
	$(BIN)/bench-volume
	$(GO) run ./test/bench/takeover
	$(GO) run ./test/bench/migration
	test/newer-qemu $(GO) run ./test/bench/migration -pauses 15
	$(GO) build -o $(BIN)/ ./test/bench/consensus
	$(BIN)/consensus
	GOGC=400 $(GO) test -run '^$$' -bench Commit -benchtime 2s ./cluster/consensus
	$(GO) test -run '^$$' -bench . -benchtime 20x ./node/observe/history ./node/observe/vmcounters
	$(GO) test -run '^$$' -bench Pages -benchtime 20x ./node/web
	$(GO) test -run '^$$' -bench . -benchtime 3x ./node/imports/vmimport ./resources/vm/qemuimg
	$(GO) run ./test/bench/planner
	$(GO) run ./test/bench/backup
	$(GO) build -o $(BIN)/bench-restore ./test/bench/restore
	$(BIN)/bench-restore
	$(GO) test -run '^$$' -bench GuestReads ./node/agent/fill
	$(GO) test -run '^$$' -bench Balance ./cluster
	$(GO) test -run '^$$' -bench Search -benchtime 3x -timeout 30m -v ./node/observe/record

.PHONY: bench-failover
bench-failover: lab-deps build ## time from power cut to VM start, compared with Pacemaker; CUTS=n of each, 15 minutes for 50; VMS=50 for a full node
	@.ci/packages corosync fence-agents pacemaker pacemaker-cli-utils resource-agents
	$(GO) build -o $(BIN)/bench-failover ./test/bench/failover
	$(BIN)/bench-failover -cuts $(or $(CUTS),$(if $(VMS),3,50)) -vms $(or $(VMS),1)

.PHONY: test-nfs
test-nfs: lab-deps ## a witness, a directory and a group that moves, on real NFS servers, in a QEMU VM: 10 minutes
	QUORATE_NFS=1 $(VERBOSE_TEST) -timeout=35m ./test/nfs

.PHONY: test-smb
test-smb: lab-deps ## backups on a Samba share that hangs, fills up and changes its password, in a QEMU VM; installs samba: 6 minutes
	@.ci/packages samba
	QUORATE_SMB=1 $(VERBOSE_TEST) -timeout=20m ./test/smb

.PHONY: test-chores
test-chores: test-deps ## an owner's chores in Chromium, against real servers, whose packages are installed and may start them; RUN=name
	@.ci/packages fence-agents ipmitool nut-server openipmi openssl pebble samba samba-ad-dc samba-ad-provision
	QUORATE_CHORES=1 test/real-provider $(VERBOSE_TEST) -p=1 -timeout=30m -run='^TestChore$(RUN)' \
	  ./node/clusterd ./test/trio ./test/smb

.PHONY: test-package
test-package: lab-deps ## the package from a clone, in a new Debian: a cluster, a volume, a running VM
	QUORATE_FRESH=1 $(VERBOSE_TEST) -timeout=30m -run=TestInFreshDebian ./test/installed

.PHONY: test-release
test-release: deps ## `make release`, its checksums and its components; a second build of the programs must be identical
	QUORATE_RELEASE=1 $(VERBOSE_TEST) -timeout=90m -run='^TestRelease$$' ./test/installed

.PHONY: test-ansible
test-ansible: lab-deps ## the Ansible role on the lab: a cluster from an inventory, another server, an upgrade: 3 minutes
	@.ci/packages ansible-core python3-apt
	QUORATE_ANSIBLE=1 $(VERBOSE_TEST) -timeout=30m ./test/ansible

.PHONY: test-dashboard
test-dashboard: lab-deps ## the dashboard's queries on a lab with a migration and a failover; installs Prometheus, or PROMETHEUS=its program: 2 minutes
	@.ci/packages $(if $(PROMETHEUS),,prometheus)
	QUORATE_PROMETHEUS=$(or $(PROMETHEUS),prometheus) $(VERBOSE_TEST) -timeout=20m ./test/e2e -run=TestDashboardOnALab

.PHONY: test-slowness
test-slowness: lab-deps ## causes of slowness on a lab, and their history after the loss of a node: 20 minutes
	QUORATE_SLOWNESS=1 $(VERBOSE_TEST) -timeout=60m -parallel=3 ./test/e2e -run='^TestSlowness$(RUN)'

.PHONY: test-systemd
test-systemd: lab-deps ## units as resources of groups on a real systemd, in a QEMU VM: 5 minutes
	QUORATE_SYSTEMD=1 $(VERBOSE_TEST) -timeout=20m ./test/systemd

.PHONY: test-servers
test-servers: lab-deps package ## the package on two emulated Debian 13 servers with systemd and KVM; RUN=name or SKIP=name for some parts: two hours
	@.ci/packages chromium lldpd openssh-client samba
	QUORATE_SERVERS=1 QUORATE_SERVERS_KEEP=$(KEEP) $(VERBOSE_TEST) -timeout=300m ./test/servers -run='TestServers/($(RUN))' \
	  $(if $(SKIP),-skip='TestServers/($(SKIP))')

.PHONY: test-appliance
test-appliance: lab-deps iso-deps ## the ISO image on two emulated servers: installation, updates, boot disks; RUN=name or SKIP=name for some parts
	@.ci/packages chromium lldpd
	@$(MAKE) --no-print-directory package CLIENTS=
	QUORATE_APPLIANCE=1 QUORATE_SERVERS_KEEP=$(KEEP) $(VERBOSE_TEST) -timeout=300m ./test/servers -run='TestAppliance/($(RUN))' \
	  $(if $(SKIP),-skip='TestAppliance/($(SKIP))')

.PHONY: test-newer-qemu
test-newer-qemu: lab-deps build ## the tests of VMs with the QEMU of Debian 13's backports, which crashes at deprecated commands: 10 minutes
	@.ci/packages --tests
	test/newer-qemu $(TEST) -p=2 -timeout=40m $(WITH_QEMU)

.PHONY: test-real-provider
test-real-provider: deps ## signing in through Glewlwyd of Debian 13, a provider of OpenID Connect; needs root: 1 minute
	test/real-provider $(VERBOSE_TEST) ./node/clusterd -run=TestRealProvider

.PHONY: test-nvme
test-nvme: lab-deps ## fences, lost paths, validate and create on Linux's own target for NVMe over TCP, in a QEMU VM: 8 minutes
	QUORATE_NVME=1 $(VERBOSE_TEST) -timeout=35m ./test/nvme

# The tests that use an iSCSI target, run against LIO, which is stricter than tgt.
.PHONY: test-lio
test-lio: lab-deps ## the gate, fences, validation, witness and volumes on Linux's own iSCSI target, in a QEMU VM: 8 minutes
	QUORATE_LIO=1 $(VERBOSE_TEST) -p=1 -timeout=20m ./host/disk/iscsi ./host/disk/san
	QUORATE_LIO=1 $(VERBOSE_TEST) -p=1 -timeout=20m -run='^(TestTarget|TestWokenHostOnTgt|TestLIO)$$' ./quorum/witness ./node/member/validate ./node/noded ./test/lab

.PHONY: soak-load
soak-load: lab-deps build ## ten minutes with every CPU busy: no node may be declared dead
	$(VERBOSE_TEST) -timeout=20m ./test/scenarios -run=TestSoakLoad -soak-load=10m

.PHONY: soak-moves
soak-moves: lab-deps ## migrate a busy VM back and forth MOVES=200 times, and break a migration in every way at every phase: 20 minutes
	QUORATE_ALL=1 $(VERBOSE_TEST) -timeout=60m ./migration/agent -run='TestManyMoves|TestEveryPhase' -moves=$(or $(MOVES),200)

.PHONY: soak-volumes
soak-volumes: lab-deps build ## two nodes write to one file of a volume, and its coordinator is lost 20 times under a running VM: 7 minutes
	@.ci/packages --tests
	$(VERBOSE_TEST) -timeout=40m ./test/scenarios -run=TestSoakVolumes -soak-volumes=$(or $(TIMES),20)

.PHONY: soak-power
soak-power: lab-deps ## a volume's coordinator, a node, or all lose power between any two I/Os, in SEEDS=40 histories
	$(VERBOSE_TEST) -timeout=60m ./csv/mount -run=TestPowerLoss -power-losses=$(or $(SEEDS),40)

.PHONY: soak-fences
soak-fences: lab-deps ## fence a node with 64 writes in flight: live, killed, stopped, the target restarted, on two paths, RUNS=100 of each
	QUORATE_FENCE_RUNS=$(or $(RUNS),100) $(VERBOSE_TEST) -timeout=60m ./host/disk/iscsi -run=TestLateWrites

.PHONY: lab
lab: lab-deps build ## start a lab cluster on this host and leave it running
	$(BIN)/clusterlab up --console

.PHONY: generate
generate: ## generate the protobuf code and docs/reference/api.md
	@.ci/packages libprotobuf-dev protobuf-compiler
	@mkdir -p $(BIN)/tools $(OUT)/docs/reference
	$(GO) build -o $(BIN)/tools/ google.golang.org/protobuf/cmd/protoc-gen-go connectrpc.com/connect/cmd/protoc-gen-connect-go
	@for p in $(PROTOS); do \
	  c=; grep -q '^service' $$p && c="--connect-go_out=$(OUT) --connect-go_opt=module=quorate"; \
	  PATH=$(CURDIR)/$(BIN)/tools:$$PATH protoc -I . --go_out=$(OUT) --go_opt=module=quorate $$c $$p || exit 1; done
	$(GO) build -o $(BIN)/tools/protoc-gen-apidoc ./test/apidoc
	@protoc -I . --plugin=$(BIN)/tools/protoc-gen-apidoc --apidoc_out=$(OUT)/docs/reference cluster/api/apipb/api.proto

# protoc writes its version into a comment of the generated code, which the comparison ignores.
.PHONY: fresh
fresh:
	@rm -rf $(BIN)/_fresh && $(MAKE) --no-print-directory generate OUT=$(BIN)/_fresh && \
	for f in $$( (git ls-files '*.pb.go' '*.connect.go'; cd $(BIN)/_fresh; find . -name '*.go' -o -name api.md | sed 's,^\./,,') | sort -u); do \
	  diff -I '^//.*protoc  *v' $$f $(BIN)/_fresh/$$f || { echo "$$f is not what its .proto makes: run make generate"; exit 1; }; done

.PHONY: clean
clean: ## remove what was built
	rm -rf $(BIN)
