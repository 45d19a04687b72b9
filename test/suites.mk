# The suites beyond `make test`. `make soak SUITE=name` runs one, and test/gate those that a release must pass.

# The packages that build QEMU's command line or send commands to it.
WITH_QEMU := ./resources/vm/... ./host/qemu/qmp ./host/qemu/qemucaps ./host/qemu/qga ./protection/capture ./migration/agent ./node/agent/checkpoint \
	./node/agent/fill ./node/agent/survey ./node/agent
# The product's packages that start goroutines or use locks, in their code or in their tests.
CONCURRENT = $(addprefix ./,$(sort $(dir $(shell git grep -lE '^\s*go [a-z]|\.Go\b|sync\.(RW)?Mutex' -- '*.go' ':!test/' ':!*.pb.go'))))
# The packages with tests that need a server.
WITH_SERVERS = $(call packages_with,^func Test\w+WithServer\b)
RACE_FLAGS ?= -short
PWSH       ?= $(or $(shell command -v pwsh),$(CURDIR)/$(BIN)/powershell/bin/pwsh)

empty :=
space := $(empty) $(empty)
comma := ,

# DECLARED runs the tests that declare the target's suite by skip.UnlessSuite. `git grep -p` prints the function around each match.
DECLARATION = skip\.UnlessSuite\(t, "$(@:suite-%=%)"\)
DECLARING   = $(shell git grep --untracked -hpE '$(DECLARATION)' -- '*_test.go' | grep -oP '^func \KTest\w+')
DECLARED    = QUORATE_SUITE=$(@:suite-%=%) $(TEST) -timeout=60m -run='^($(subst $(space),|,$(DECLARING)))$$' \
	$(call packages_with,$(DECLARATION))

suite-drivers: test-deps ## the further tests of the drivers, most of them with Linux as the guest
	$(DECLARED) -p=2

suite-console: test-deps build ## the further tests of the console: each form against its command, the screen of a VM
	$(DECLARED) -parallel=3

suite-seeds: deps ## the simulator's fixed seeds, with those that have found faults, and its outages
	$(DECLARED)

suite-e2e: test-deps ## everyday administration on the lab, and the longest tests of three nodes
	$(DECLARED) -p=1 -parallel=3

suite-downloads: test-deps ## the contents of the .deb, the .rpm, the archives and `make install`
	$(DECLARED)

suite-stored-data: lab-deps ## the data that each release has stored, the upgrades from them, and their Go packages
	$(DECLARED) -p=1 -parallel=2

suite-with-servers: ## the tests that need sshd, PostgreSQL, Postfix, Samba, OpenLDAP or Pebble; their packages are installed, and may start these servers
	@.ci/packages --servers
	QUORATE_WITH_SERVERS=1 $(TEST) -run='WithServer$$' $(WITH_SERVERS)

suite-fuzz: deps ## run all fuzzers, for MINUTES=10 together
	@test/fuzz $(or $(MINUTES),10)

suite-scenarios: lab-deps build ## failure scenarios on the lab, with a log of each step; RUN=name for some of them, LABS=3 at once; installs sshd
	@.ci/packages --tests openssh-server
	$(VERBOSE_TEST) -timeout=180m ./test/scenarios -all -labs=$(or $(LABS),3) -run='TestScenarios/($(RUN))'

suite-pairs: lab-deps ## every ordered pair of operations on one VM, on the lab; RUN=first/second for some of them: half an hour
	QUORATE_PAIRS=1 $(TEST) -parallel=4 -timeout=90m ./test/pairs -skip=TestEveryState -run='/$(RUN)'

suite-states: lab-deps ## every operation on a VM in every state, on the lab; RUN=state/operation for some of them
	QUORATE_PAIRS=1 $(TEST) -parallel=4 -timeout=60m ./test/pairs -run='TestEveryState/$(RUN)'

suite-year: lab-deps ## a company's year on the lab, from the third release on, with a clock that jumps from night to night: half an hour
	QUORATE_YEAR=1 $(VERBOSE_TEST) -timeout=90m ./test/year

suite-chaos: lab-deps ## random commands and faults on the lab; SEED=n MINUTES=5 FAULTS=all WITHOUT=operations PROGRAMS=bin of another commit
	$(VERBOSE_TEST) -timeout=0 ./test/chaos -run=TestChaos -seed=$(or $(SEED),1) -minutes=$(or $(MINUTES),5) \
	  -faults='$(or $(FAULTS),all)' -without='$(WITHOUT)' -bin='$(abspath $(PROGRAMS))'

suite-race: test-deps ## the packages with goroutines under the race detector, without the longest tests; RACE_FLAGS= for all
	$(TEST) -race $(RACE_FLAGS) -p=3 -parallel=4 -timeout=$(if $(RACE_FLAGS),40m,80m) $(CONCURRENT)

suite-mutants: deps ## inject one bug at a time into the product: the simulator must detect each
	$(VERBOSE_TEST) -tags=mutants ./test/sim -run=TestMutantsAreCaught -timeout=60m
	$(VERBOSE_TEST) -tags=mutants ./node/api -run=TestMutantsAreCaught

# The decision logic is pure, and is covered by its own tests and by the simulator's fixed seeds.
PURE := ./cluster ./node/noded/lease/storagelease ./quorum ./migration ./csv ./csv/volume ./resources

suite-cover: deps ## coverage of the decision logic by its tests and the simulator: at least 90 %; MISSING=1 lists uncovered lines
	@mkdir -p $(BIN)
	$(GO) test -coverprofile=$(BIN)/cover-own.out $(PURE)
	QUORATE_ALL=1 $(GO) test -run '^TestSeeds$$' -coverpkg=$(subst $(space),$(comma),$(PURE)) -coverprofile=$(BIN)/cover-sim.out ./test/sim
	$(GO) run ./test/cover $(if $(MISSING),-missing) $(BIN)/cover-own.out $(BIN)/cover-sim.out

suite-sim: deps ## simulate fresh seeds on all CPUs, for HOURS=h simulated hours
	@mkdir -p $(BIN)
	$(GO) build -o $(BIN)/sim ./test/sim/run
	$(BIN)/sim -hours $(or $(HOURS),100)

suite-nfs: lab-deps ## a witness, a directory and a group that moves, on real NFS servers, in a QEMU VM: 10 minutes
	QUORATE_NFS=1 $(VERBOSE_TEST) -timeout=35m ./test/nfs

suite-smb: lab-deps ## backups on a Samba share that hangs, fills up and changes its password, in a QEMU VM; installs samba: 6 minutes
	@.ci/packages samba
	QUORATE_SMB=1 $(VERBOSE_TEST) -timeout=20m ./test/smb

suite-chores: test-deps ## an owner's chores in Chromium, against real servers, whose packages are installed and may start them; RUN=name
	@.ci/packages fence-agents ipmitool nut-server openipmi openssl pebble samba samba-ad-dc samba-ad-provision
	QUORATE_CHORES=1 test/real-provider $(VERBOSE_TEST) -p=1 -timeout=30m -run='^TestChore$(RUN)' \
	  ./node/clusterd ./test/trio ./test/smb

suite-package: lab-deps ## the package from a clone, in a new Debian: a cluster, a volume, a running VM
	QUORATE_FRESH=1 $(VERBOSE_TEST) -timeout=30m -run=TestInFreshDebian ./test/installed

suite-reproducible: deps ## `make release`, its checksums and its components; a second build of the programs must be identical
	QUORATE_RELEASE=1 $(VERBOSE_TEST) -timeout=90m -run='^TestRelease$$' ./test/installed

suite-ansible: lab-deps ## the Ansible role on the lab: a cluster from an inventory, another server, an upgrade: 3 minutes
	@.ci/packages ansible-core python3-apt
	QUORATE_ANSIBLE=1 $(VERBOSE_TEST) -timeout=30m ./test/ansible

suite-dashboard: lab-deps ## the dashboard's queries on a lab with a migration and a failover; installs Prometheus, or PROMETHEUS=its program: 2 minutes
	@.ci/packages $(if $(PROMETHEUS),,prometheus)
	QUORATE_PROMETHEUS=$(or $(PROMETHEUS),prometheus) $(VERBOSE_TEST) -timeout=20m ./test/e2e -run=TestDashboardOnALab

suite-scripts: lab-deps ## the PowerShell module on the lab, and the template on a Zabbix server; needs pwsh or micromamba: 10 minutes
	@.ci/packages openssl php-cli postgresql-15 zabbix-frontend-php zabbix-server-pgsql php-pgsql
	@test -x '$(PWSH)' || micromamba create -y -q -p $(CURDIR)/$(BIN)/powershell -c conda-forge powershell
	QUORATE_PWSH=$(PWSH) $(DECLARED) -p=1

suite-slowness: lab-deps ## causes of slowness on a lab, and their history after the loss of a node: 20 minutes
	QUORATE_SLOWNESS=1 $(VERBOSE_TEST) -timeout=60m -parallel=3 ./test/e2e -run='^TestSlowness$(RUN)'

suite-systemd: lab-deps ## units as resources of groups on a real systemd, in a QEMU VM: 5 minutes
	QUORATE_SYSTEMD=1 $(VERBOSE_TEST) -timeout=20m ./test/systemd

suite-servers: lab-deps package ## the package on two emulated Debian 13 servers with systemd and KVM; RUN=name or SKIP=name for some parts: two hours
	@.ci/packages chromium lldpd openssh-client samba
	QUORATE_SERVERS=1 QUORATE_SERVERS_KEEP=$(KEEP) $(VERBOSE_TEST) -timeout=300m ./test/servers -run='TestServers/($(RUN))' \
	  $(if $(SKIP),-skip='TestServers/($(SKIP))')

suite-appliance: lab-deps iso-deps ## the ISO image on two emulated servers: installation, updates, boot disks; RUN=name or SKIP=name for some parts
	@.ci/packages chromium lldpd samba swtpm
	@$(MAKE) --no-print-directory package CLIENTS=
	QUORATE_APPLIANCE=1 QUORATE_SERVERS_KEEP=$(KEEP) $(VERBOSE_TEST) -timeout=300m ./test/servers -run='TestAppliance/($(RUN))' \
	  $(if $(SKIP),-skip='TestAppliance/($(SKIP))')

suite-newer-qemu: lab-deps build ## the tests of VMs with the QEMU of Debian 13's backports, which crashes at deprecated commands: 10 minutes
	@.ci/packages --tests
	QUORATE_SUITE=drivers test/newer-qemu $(TEST) -p=2 -timeout=40m $(WITH_QEMU)

suite-real-provider: deps ## signing in through Glewlwyd of Debian 13, a provider of OpenID Connect; needs root: 1 minute
	test/real-provider $(VERBOSE_TEST) ./node/clusterd -run=TestRealProvider

suite-nvme: lab-deps ## fences, holds, reloads, lost paths, validate and create on Linux's own target for NVMe over TCP, in a QEMU VM: 12 minutes
	QUORATE_NVME=1 $(VERBOSE_TEST) -timeout=35m ./test/nvme
	QUORATE_NVME=1 $(VERBOSE_TEST) -timeout=15m -run='^TestOutagesOverNVMe$$' ./node/noded

suite-scsi: lab-deps ## fences, holds, reloads and lost paths on the kernel's SCSI disks, as with Fibre Channel, in a QEMU VM: 6 minutes
	QUORATE_GUEST=1 $(VERBOSE_TEST) -timeout=20m -run='^TestGuest$$' ./host/disk/block
	QUORATE_GUEST=1 $(VERBOSE_TEST) -timeout=30m -run='OverKernelDevices$$' ./node/noded

# The tests that use an iSCSI target, run against LIO, which is stricter than tgt.
suite-lio: lab-deps ## the gate, fences, holds, reloads, validation, witness and volumes on Linux's own iSCSI target, in a QEMU VM: 8 minutes
	QUORATE_LIO=1 $(VERBOSE_TEST) -p=1 -timeout=20m ./host/disk/iscsi ./host/disk/san
	QUORATE_LIO=1 QUORATE_SUITE=drivers $(VERBOSE_TEST) -p=1 -timeout=20m -run='^(TestTarget|TestWokenHostOnTgt|TestLIO|TestOutagesOverISCSI)$$' \
	  ./quorum/witness ./node/member/validate ./node/noded ./test/lab

suite-load: lab-deps build ## ten minutes with every CPU busy: no node may be declared dead
	$(VERBOSE_TEST) -timeout=20m ./test/scenarios -run=TestSoakLoad -soak-load=10m

suite-migrations: lab-deps ## migrate a busy VM back and forth MOVES=200 times, and break a migration in every way at every phase: 20 minutes
	QUORATE_ALL=1 $(VERBOSE_TEST) -timeout=60m ./migration/agent -run='TestManyMoves|TestEveryPhase' -moves=$(or $(MOVES),200)

suite-volumes: lab-deps build ## two nodes write to one file of a volume, and its coordinator is lost 20 times under a running VM: 7 minutes
	@.ci/packages --tests
	$(VERBOSE_TEST) -timeout=40m ./test/scenarios -run=TestSoakVolumes -soak-volumes=$(or $(TIMES),20)

suite-power: lab-deps ## a volume's coordinator, a node, or all lose power between any two I/Os, in SEEDS=40 histories
	$(VERBOSE_TEST) -timeout=60m ./csv/mount -run=TestPowerLoss -power-losses=$(or $(SEEDS),40)

suite-fences: lab-deps ## fence a node with 64 writes in flight: live, killed, stopped, the target restarted, on two paths, RUNS=100 of each
	QUORATE_FENCE_RUNS=$(or $(RUNS),100) $(VERBOSE_TEST) -timeout=60m ./host/disk/iscsi -run=TestLateWrites

suite-slow: ## `make test` with the tests that declare a suite or are slow: over an hour
	@$(MAKE) --no-print-directory test QUORATE_ALL=1 QUORATE_GUEST=1 SIM_FRESH=30
