# `make help` lists the common verbs, and `make help-all` all of them.

GO          ?= go
NPM         ?= npm
BIN         := bin
export GO NPM
# Pure Go throughout: one static binary each, the same on every Linux.
export CGO_ENABLED := 0
# Without paths of the checkout, builds are reproducible and all clones share one build cache.
# nomsgpack leaves out gin's MessagePack codec, which nothing uses and is slow to compile.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath -tags=nomsgpack
# The linker drops debug information, so the compiler saves an eighth of its time by writing
# none. For a debugger, run `make build GO_LDFLAGS=`.
ifeq ($(origin GO_LDFLAGS),undefined)
GOFLAGS += -gcflags=all=-dwarf=false
endif
# The time that all tests of a package may take. scripts/watchdog ends a hung one much sooner.
export TEST_TIMEOUT ?= 40m
DEMO_ARGS    ?=

.DEFAULT_GOAL := help

COMMON_VERBS := build|run|web|affected|test|test-slow|test-e2e|race|stress|lint|check|reference|dist|clean|help-all
list-verbs = @awk -F ':.*\#\# ' '/^($(1)):.*\#\# /{printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: help
help:
	$(call list-verbs,$(COMMON_VERBS))

.PHONY: build
build: binaries ## Build the page and the three binaries into bin/.

.PHONY: web
web: ## Rebuild web/dist, the committed page, if its sources changed.
	@scripts/page build

%/node_modules: %/package.json %/package-lock.json
	cd $* && $(NPM) ci --no-audit --no-fund --loglevel=error
	@touch $@

.PHONY: binaries
binaries: web
	@scripts/build $(BIN)

.PHONY: run
run: build ## Build everything and start a demo cluster that plays a fault and a harmful change.
	$(BIN)/binnacle demo --dir demo-data --story $(DEMO_ARGS)

.PHONY: test
test: build ## Run the unit and in-process tests, and one short run of the programs.
	@TEST_BUILT=1 scripts/test

test-modules := web/node_modules e2e/testdata/oidc-provider/node_modules e2e/testdata/openapi-client/node_modules

.PHONY: affected
affected: $(test-modules) ## Lint, and run the tests that your change can break. BASE=commit chooses where it begins.
	@scripts/affected

.PHONY: test-slow
test-slow: ## Run the tests that compute for many seconds, such as the simulations.
	@scripts/test slow

.PHONY: test-e2e
test-e2e: build $(test-modules) ## Run the tests with real processes, brokers and browsers, and those of packaging.
	@TEST_BUILT=1 scripts/test e2e

build-release = $(GO) -C packaging run ./release -out "$(CURDIR)/dist" -archs "$(ARCHS)" -formats "$(FORMATS)" -version "$(VERSION)"

.PHONY: dist
dist: web web/node_modules ## Build a release into dist/. ARCHS="amd64 arm64" and FORMATS="tar deb rpm image chart" choose parts.
	$(build-release)

.PHONY: publish
publish: web web/node_modules ## Build a release, and push its images and chart to REGISTRY=HOST/PATH. KRAKEND_IMAGES=1 adds the two images with KrakenD's name. CHART=binnacle suits Docker Hub.
	$(build-release) -registry "$(or $(REGISTRY),$(error Name a registry, as in REGISTRY=registry.example.com/platform))" -chart "$(CHART)" -krakend-images=$(or $(KRAKEND_IMAGES),0)

.PHONY: manifests
manifests: ## Render the plain Kubernetes manifests from the chart.
	scripts/go-test -C packaging ./kubernetes -run TestManifests -update

.PHONY: page-licenses
page-licenses: web/node_modules ## Collect the licenses of the page's libraries for the Dockerfile.
	scripts/go-test -C packaging ./release -run TestPageLicenses -update

.PHONY: test-docker
test-docker: ## Run the manual's commands for containers, and twelve Dockerfiles; needs Debian, and Docker with Compose. SCENES=regexp chooses some.
	@scripts/test-docker

.PHONY: test-dist
test-dist: ## Install, upgrade and purge the packages in dist/ on a fresh Debian, and run its images; needs root, debootstrap and systemd-nspawn.
	@scripts/test-dist

.PHONY: test-kubernetes
test-kubernetes: binaries ## Install, change, scale, upgrade and restore the chart under traffic; needs root and scripts/install-kubernetes. SCENES=regexp chooses some.
	@scripts/test-kubernetes

.PHONY: race
race: ## Run the packages with shared state under the race detector; needs a C compiler.
	@scripts/test race

.PHONY: compile-race
compile-race:
	@scripts/test compile-race

.PHONY: stress
stress: ## Run the tests that a change touches 20 times beside busy loops. COUNT=n, BASE=commit and ALL=1 choose otherwise.
	@scripts/stress

.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities with govulncheck; needs the network.
	"$$($(GO) -C scripts/tools tool -n govulncheck)" ./...

.PHONY: sim
sim: ## Membership simulated at 300 members too: some 20 minutes. SEED=n repeats one.
	BINNACLE_HEAVY=1 scripts/go-test -tags nomsgpack,slow -count=1 -timeout 90m -run TestSim -v ./membership/gossip -sim.seed $${SEED:-0}

.PHONY: test-truth
test-truth: ## Compare every count with the clients' log on fresh seeds: some ten minutes. SEED=n is the first, and SEEDS=200 their number.
	scripts/go-test -count=1 -timeout 0 -skip TestMessagesAreTrue ./manager/internal/truth -truth.first $${SEED:-$$(date +%s)} -truth.seeds $(or $(SEEDS),200)

.PHONY: test-messages
test-messages: ## Compare every chat message with the clients' log on fresh seeds, as test-truth does. A few in a hundred fail, so no workflow has it.
	scripts/go-test -count=1 -timeout 0 -run TestMessagesAreTrue ./manager/internal/truth -truth.first $${SEED:-$$(date +%s)} -truth.seeds $(or $(SEEDS),200)

.PHONY: test-neighbors
test-neighbors: ## Check on fresh seeds that staging hides no harm of production, as test-truth does: some twenty minutes.
	scripts/go-test -tags nomsgpack,slow -count=1 -timeout 0 -run TestNeighborsHideNothing ./manager/internal/truth -truth.first $${SEED:-$$(date +%s)} -truth.seeds $(or $(SEEDS),200)

.PHONY: test-silences
test-silences: ## Check on fresh seeds that silences hold back only what they name, as test-truth does: some ten minutes.
	scripts/go-test -tags nomsgpack,slow -count=1 -timeout 0 -run TestSilencesHoldBack ./manager/internal/truth -truth.first $${SEED:-$$(date +%s)} -truth.seeds $(or $(SEEDS),200)

.PHONY: test-net
test-net: binaries ## Membership with real processes in network namespaces; needs root, ip and iptables.
	BINNACLE_NET=1 scripts/go-test -tags nomsgpack,slow,e2e,drill -count=1 -timeout 30m -run '^TestNet' -v ./e2e

.PHONY: test-group
test-group: binaries ## Five faults of one manager in three, RUNS times each (default 10, half an hour); needs root, ip and iptables.
	BINNACLE_NET=1 scripts/go-test -tags nomsgpack,slow,e2e,drill -count=1 -timeout 120m -run '^TestGroupFaults$$' -v ./e2e

.PHONY: lint
lint: web/node_modules ## gofmt, go vet, staticcheck, deadcode, actionlint, and the page's type check, linter and formatter.
	@scripts/lint

.PHONY: cross
cross: ## Compile for the systems that no test runs on: all for macOS, the command line for Windows.
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/binnacle-manager
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/binnacle-gateway
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/binnacle
	GOOS=windows GOARCH=amd64 $(GO) build -o /dev/null ./cmd/binnacle

.PHONY: bench
bench: ## Run the Go benchmarks.
	$(GO) test -run '^$$' -bench . -benchmem ./...

.PHONY: score
score: ## Score the incidents of the reference fleet in virtual time. SEEDS=1-4 chooses the seeds, RECORDINGS=DIR replays real traffic too, and SCORE_ARGS takes the flags in score_test.go.
	@scripts/go-test -tags nomsgpack,slow -count=1 -timeout 0 -v -run '^Test(Score|Recordings)$$' ./manager/internal/oncall/incident/score -score.recordings '$(abspath $(RECORDINGS))' -score.seeds $(or $(SEEDS),1-4) $(SCORE_ARGS)

.PHONY: score-deploys
score-deploys: ## Count how many harmless deploys fail on the real traffic in RECORDINGS=DIR, in virtual time. SEED=n chooses other times.
	@scripts/go-test -count=1 -timeout 0 -v -run TestHarmlessDeploys ./manager/internal/observe/deploys -deploys.recordings '$(abspath $(RECORDINGS))' -deploys.seed $(or $(SEED),1) -deploys.seeds 30

.PHONY: bench-node
bench-node: ## CPU per request of a whole gateway process by telemetry, beside a plain reverse proxy and krakend-otel.
	@mkdir -p $(BIN)
	cd bench/krakendotel && $(GO) build -o ../../$(BIN)/krakendotel .
	@BINNACLE_KRAKENDOTEL=$(CURDIR)/$(BIN)/krakendotel scripts/load ./gateway/worker TestNodeCPU

.PHONY: drill-collectors
drill-collectors: ## Count two gateways on krakend-otel and a Traefik through two real Collectors and their restarts; two minutes, and needs Traefik.
	@mkdir -p $(BIN)
	cd bench/krakendotel && $(GO) build -o ../../$(BIN)/krakendotel .
	cd bench/collector && $(GO) build -o ../../$(BIN)/collector .
	@BINNACLE_PEERS=$(CURDIR)/$(BIN) scripts/load ./e2e TestDrillCollectors

.PHONY: bench-gateway
bench-gateway: binaries ## CPU, memory and p99 of the gateway beside Lura and nginx; BENCH_ARGS=-quick takes under two minutes.
	$(GO) run ./bench/gateway $(BENCH_ARGS)

.PHONY: pgo
pgo: binaries ## Renew the profile that guides the compiler for the released gateway. `make build PGO=1` uses it too.
	$(GO) run ./bench/gateway -parts everyday -pgo cmd/binnacle-gateway/release.pgo

.PHONY: bench-traces
bench-traces: binaries bench-jaeger ## CPU and disk for spans beside Jaeger with Badger, then query times over ten million spans.
	$(GO) run ./bench traces $(BENCH_ARGS)
	@scripts/load ./e2e TestLoadTraces

.PHONY: test-power
test-power: ## Cut the power of a manager's disk while telemetry comes in; needs root, mkfs.ext4 and loop mounts.
	@scripts/load ./e2e TestPowerLoss

.PHONY: reference
reference: ## Rewrite what is generated from the code: docs/reference, the schema and tables of the gateway's modules, the OpenAPI description, the page's types, the dashboards and the alert rules.
	scripts/go-test ./internal/testing/selfcheck ./internal/alerting ./cmd/binnacle ./cmd/binnacle-manager ./cmd/binnacle-gateway ./manager ./grafana ./gateway/engine -count=1 -run 'Reference|TestGolden' -update

.PHONY: man
man: ## Write man pages of the three commands into bin/man/.
	@rm -rf $(BIN)/man
	scripts/go-test ./cmd/binnacle ./cmd/binnacle-manager ./cmd/binnacle-gateway -count=1 -run TestReference -man $(CURDIR)/$(BIN)/man

# The peers of bench-ingest and bench-query: a module of its own, so that their
# dependencies are not ours. VictoriaMetrics as it is released: with cgo.
.PHONY: bench-peers
bench-peers:
	@mkdir -p $(BIN)
	cd bench/peers && $(GO) build -tags remove_all_sd -o ../../$(BIN)/prometheus github.com/prometheus/prometheus/cmd/prometheus
	cd bench/peers && CGO_ENABLED=1 $(GO) build -o ../../$(BIN)/victoria-metrics github.com/VictoriaMetrics/VictoriaMetrics/app/victoria-metrics

.PHONY: bench-jaeger
bench-jaeger:
	@mkdir -p $(BIN)
	cd bench/peers/jaeger && $(GO) build -o ../../../$(BIN)/jaeger github.com/jaegertracing/jaeger/cmd/jaeger

.PHONY: remote-engines
remote-engines: bench-peers bench-jaeger bench-cortex

.PHONY: bench-cortex
bench-cortex:
	@mkdir -p $(BIN)
	cd bench/peers/cortex && $(GO) build -tags slicelabels -o ../../../$(BIN)/cortex github.com/cortexproject/cortex/cmd/cortex

.PHONY: test-remote
test-remote: remote-engines ## All that reads the past, over real Prometheus, VictoriaMetrics, Cortex and Jaeger.
	@BINNACLE_ENGINES=$(CURDIR)/$(BIN) scripts/load ./e2e '(TestThePast|TestRemotePanels|TestRemoteGroup|TestRemoteSpans)'

.PHONY: load-remote
load-remote: remote-engines ## Those engines killed for ten minutes under load: every point and span must arrive.
	@BINNACLE_ENGINES=$(CURDIR)/$(BIN) scripts/load ./e2e TestRemoteOutage

.PHONY: drill-distributed
drill-distributed: bench-cortex bench-jaeger ## Kill the leader of three managers and one of three Cortex processes under traffic, and compare all counts; needs HAProxy and Traefik.
	@BINNACLE_ENGINES=$(CURDIR)/$(BIN) scripts/load ./e2e TestDrillDistributed

.PHONY: drill-regions
drill-regions: bench-cortex bench-jaeger ## Compare the dashboard of two clusters in one Cortex with their clients' logs, through an outage and a silence; needs HAProxy and Traefik.
	@BINNACLE_ENGINES=$(CURDIR)/$(BIN) scripts/load ./e2e TestDrillRegions

BENCH_ARGS ?=

.PHONY: bench-dashboards
bench-dashboards: binaries bench-peers ## Paced stock gateways and three viewers of their dashboard, beside Prometheus and VictoriaMetrics.
	$(GO) run ./bench dashboards -all-rows $(BENCH_ARGS)

.PHONY: bench-interfaces
bench-interfaces: binaries ## CPU and memory of each reading route, view and command on files, for a team and for ten times as much; needs Chromium.
	cd e2e/stockgateway && $(GO) build -o ../../$(BIN)/ .
	$(GO) run ./bench interfaces $(BENCH_ARGS)

.PHONY: bench-stock-traces
bench-stock-traces: binaries ## CPU, memory and disk for stock gateways that trace each request.
	cd e2e/stockgateway && $(GO) build -o ../../$(BIN)/ .
	$(GO) run ./bench dashboards -traces -only '^binnacle$$' -history 0 -dashboards '' $(BENCH_ARGS)

.PHONY: bench-ingest
bench-ingest: binaries bench-peers ## CPU per OTLP data point beside Prometheus and VictoriaMetrics: known series, explicit and exponential, then new ones.
	$(GO) run ./bench ingest $(BENCH_ARGS)
	$(GO) run ./bench ingest -exponential -reps 3 $(BENCH_ARGS)
	$(GO) run ./bench churn -reps 3 $(BENCH_ARGS)

.PHONY: bench-enrolled
bench-enrolled: binaries bench-peers ## The same for 1,000 enrolled nodes with a real gateway's telemetry and an open page; needs Chromium.
	$(GO) run ./bench enrolled -nodes 1000 -for 10m -only '^(binnacle|prometheus nhcb)$$' $(BENCH_ARGS)
	$(GO) run ./bench enrolled -nodes 1000 -for 10m -only '^binnacle with traces$$' $(BENCH_ARGS)

.PHONY: bench-fleet
bench-fleet: binaries ## An hour of the wide reference fleet against a manager with 1 GiB; BENCH_ARGS='-speed 10' takes six minutes. Needs Chromium.
	$(GO) run ./bench fleet $(BENCH_ARGS)

RELEASE ?= $(shell tail -n 1 internal/testing/released/commits.txt)

.PHONY: bench-regress
bench-regress: binaries ## CPU and memory of gateway and manager beside the last release, in under ten minutes; needs Chromium.
	@scripts/build-released $(RELEASE)
	$(GO) run ./bench/gateway -parts everyday -beside $(BIN)/$(RELEASE)
	$(GO) run ./bench dashboards -only '^binnacle$$' -nodes 10 -endpoints 100 -history 20m -settle 30s -for 1m -open-for 1m -beside $(BIN)/$(RELEASE)
	$(GO) run ./bench enrolled -only '^binnacle$$' -nodes 300 -settle 10s -for 90s -beside $(BIN)/$(RELEASE)
	$(GO) run ./bench fleet -for 6m -speed 5 -restart-all 1 -rollouts 2 -beside $(BIN)/$(RELEASE)

.PHONY: bench-overload
bench-overload: binaries ## The age of counts while a manager has half, and a quarter, of the CPU time that the last release needs; 13 minutes.
	@scripts/build-released $(RELEASE)
	$(GO) run ./bench overload -beside $(BIN)/$(RELEASE) -share 0.5 $(BENCH_ARGS)
	$(GO) run ./bench overload -beside $(BIN)/$(RELEASE) -share 0.25 $(BENCH_ARGS)

.PHONY: bench-group
bench-group: binaries ## Processor time and traffic of three managers beside a single one, for 1,000 nodes.
	$(GO) run ./bench group -nodes 1000 -interval 10s $(BENCH_ARGS)

.PHONY: bench-engine
bench-engine: binaries bench-peers ## CPU for spans in a group with a remote engine, and the rate to a distant one, beside the last release.
	@scripts/build-released $(RELEASE)
	$(GO) run ./bench spans -beside $(BIN)/$(RELEASE) $(BENCH_ARGS)
	$(GO) run ./bench distant -beside $(BIN)/$(RELEASE) $(BENCH_ARGS)

.PHONY: bench-scaling
bench-scaling: binaries ## A node's bytes for a remote engine and its control writes, for docs/reference/sizing.md; needs Chromium.
	$(GO) run ./bench enrolled -nodes 50 -for 10m -only '^binnacle remote$$' $(BENCH_ARGS)
	@scripts/load ./e2e TestControlWrites

.PHONY: bench-query
bench-query: binaries bench-peers ## Range queries over an hour beside Prometheus and VictoriaMetrics.
	$(GO) run ./bench query -nodes 20 $(BENCH_ARGS)
	$(GO) run ./bench rollups

.PHONY: screenshots
screenshots: build ## Take the pictures in docs/images/ from a demo cluster (about 13 minutes).
	@scripts/screenshots

.PHONY: bench-gates
bench-gates: ## Play 260,000 gates with fresh seeds: false failures, and what is caught (half an hour and more).
	@scripts/load ./rollout/gate '(TestExactPower|TestKnownPower|TestFalseFailures|TestPower)'
	@scripts/load ./rollout/gate TestScenarios

.PHONY: bench-targets
bench-targets: ## Check the promised times of drains, stops, lists, pushes, rollbacks and leases; needs an idle machine.
	@scripts/load ./gateway/engine 'TestDrain.*'
	@scripts/load ./gateway/worker TestExportersOfAConfiguration
	@scripts/load ./gateway/agent 'TestStop.*'
	@scripts/load ./membership/gossip TestGossipClosesWhileItDials
	@scripts/load ./manager '(TestStopAnswersPolls|TestListUnderLoad)'
	@scripts/load ./e2e '(TestEndToEnd|TestFallAndReturn|TestRolloutsInSteps|TestHAProxy|TestNginx)'

# A drill, load run or benchmark that is one Go test takes one line: its package and its name.
run-test = @scripts/load $(or $(TEST),$(error There is no target $@; `make help-all` lists them))
drill-%: ; $(run-test)
load-%: ; $(run-test)
bench-%: ; $(run-test)

bench-gc: TEST = ./gateway/worker TestNodeGC ## CPU per request and memory of a whole gateway process by GOGC.
bench-polls: TEST = ./e2e TestPolls ## 1,000 and 10,000 nodes that wait for a revision, over mutual TLS, beside the last release.
bench-preview: TEST = ./e2e TestLoadPreview ## CPU per request of a busy node with a preview running, beside the same without one.
bench-rollback: TEST = ./e2e TestRollbackIsOrdered ## Time from the first bad point to the order to roll back, at 500 requests/s a side.
drill-consumers: TEST = ./e2e TestDrillConsumers ## Count 10,000 consumers through a rollout, a worker restart and an outage, and print what they cost the manager; five minutes.
drill-conversation: TEST = ./e2e TestDrillConversation ## Kill three leaders during one incident, and count the messages to a chat and PagerDuty. It takes 16 minutes.
drill-count: TEST = ./e2e TestDrillCount ## Compare the manager's counts with the clients' through a rollout, a restart of all nodes and an outage of five minutes.
drill-dashboards: TEST = ./grafana TestDrillWideFleet ## Ask every dashboard query of an hour of the wide reference fleet, within the limits of 1 GiB; about ten minutes.
drill-declared: TEST = ./e2e TestDeclaredGroup ## Scale a declared manager group, lose its volumes, recover and restore it, by flags alone.
drill-deploys: TEST = ./e2e TestDrillDeploys ## Deploy faults to three stock gateways, rolling and all at once, wait for each verdict, and roll back; five minutes.
drill-memory: TEST = ./e2e TestDrillMemory ## Give a manager 256 MiB, and the largest exports and queries during an outage; three minutes.
drill-incidents: TEST = ./e2e TestDrillIncidents ## Play incidents and healthy situations on real processes, and time the summary. SCENES=regexp chooses some; HOLD=name keeps one playing.
drill-mail: TEST = ./e2e TestDrillMail ## Follow the Compose recipe, stop a backend, and expect one mail and an answer to it at the recovery; four minutes.
drill-guide: TEST = ./e2e TestDrillGuide ## Follow the first guide with a stock gateway, and print what the guide quotes; five minutes.
drill-story: TEST = ./e2e TestDrillStory ## Watch the story of `make run` until the demo is calm; five minutes.
drill-membership: TEST = ./e2e 'TestDrill(FullLicense|FullNodeDisk|ManagerWithNewAddress|Clone|LicenseLimits|Review)' ## Watch clients through a full license, a full disk, a manager's new address, a clone and reviewed pushes; four minutes.
drill-objectives: TEST = ./e2e TestDrillObjectives ## Compare an error budget with the counts of clients, through a rollout, restarts and an outage; two minutes.
drill-phone: TEST = ./e2e 'TestDrill(Watchdog|Phone)' ## Time a watchdog while a manager is dead or blocked, and follow a link on a phone behind two nginx; eight minutes.
drill-pods: TEST = ./internal/telemetry/metrics TestDrillPods ## Play 400 days of gateways whose pods and backends change daily, and print memory, disk and the time to start; eight minutes.
drill-origins: e2e/testdata/traced-service/node_modules
drill-origins: TEST = ./e2e TestDrillOrigins ## Play 20 faults in Node.js services and Redis, and check the origin of each incident; three minutes. SEED=n varies them.
drill-rollouts: TEST = ./e2e TestDrillRollouts ## Try seeded mistakes and harmless changes on real processes, by preview and by gates; 50 minutes. SEED=n, CHANGES=120 and FLEETS=small|wide choose them.
drill-service: TEST = ./e2e 'TestDrillService($(or $(SCENES),.*))' ## Show that three nodes behind HAProxy behave as one service. SCENES=regexp chooses some, such as DeadHost.
load-editor: build
load-editor: TEST = ./e2e 'TestEditor.*' ## Change a running cluster on the page, and measure the editor with 5,000 endpoints.
load-restart: TEST = ./gateway/agent TestLoadRestart ## 10 restart orders to a node under 200 strict clients.
load-supervise: TEST = ./e2e TestLoadSupervised ## Five supervised gateways behind HAProxy under 200 strict clients, through every change, restart, drain and death: 100,000 requests.
load-swap: TEST = ./gateway/agent TestLoadSwap ## 100 revisions and 500 more swaps on a node under 200 strict clients.

.PHONY: fuzz
fuzz: ## Fuzz every decoder of outside bytes, FUZZTIME each (default 20s).
	@scripts/fuzz $${FUZZTIME:-20s}

.PHONY: tidy
tidy: ## Check that go.mod and go.sum are tidy.
	$(GO) mod tidy -diff
	$(GO) -C packaging mod tidy -diff
	$(GO) -C e2e/stockgateway mod tidy -diff
	$(GO) mod verify

.PHONY: check
check: $(test-modules) ## What CI runs: the check of web/dist, tidy, lint, test, test-slow, test-e2e and race.
	@scripts/check

.PHONY: clean
clean: ## Remove what was built.
	rm -rf $(BIN) dist web/node_modules e2e/testdata/*/node_modules

.PHONY: help-all
help-all: ## List all verbs, with benchmarks, load tests and drills.
	$(call list-verbs,[a-z0-9-]+)
