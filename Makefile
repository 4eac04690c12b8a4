# .ci/run is the one place that says what CI checks, so that it is the same on every machine.

.PHONY: check explore sim soak planted torture bank differ e2e pictures bench strain

HOURS ?= 8
MINUTES ?= 30

check:
	./.ci/run

# All random tests with fresh seeds, again and again, until one fails: make explore MINUTES=30
explore:
	./.ci/explore $(MINUTES)

# Fresh seeds of the simulator for a minute, a third of it for each kind of run. `go test ./...` runs a few.
sim:
	go test ./internal/test/sim -run '^Test(Product|Seeds|Incidents)$$' -count=1 -seed=0 -duration=20s -v

# Fresh seeds for hours: make soak HOURS=8
soak:
	go test ./internal/test/sim -run '^Test(Product|Seeds|Incidents)$$' -count=1 -seed=0 -duration=$$(awk 'BEGIN { print $(HOURS) / 3 }')h -timeout=0 -v

# Plants every bug and runs the test that must find it.
planted:
	./.ci/run planted

# Real processes, killed, paused and cut off under load, for ten minutes.
torture:
	go test -tags=long ./internal/test/chaos -count=1 -duration=10m -seed=0 -timeout=30m -v

# Tests the bank example under faults for a minute.
bank:
	QUORATETEST_FOR=60s go test -tags=long ./examples/bank -run Linearizable -count=1 -v

# The same 100,000 commands to a redis-server and to Quorate. Needs redis-server 7.0.
differ:
	go test -tags=long,soak ./internal/test/redisdiff -count=1 -seed=0 -timeout=60m -v

# go-redis, rueidis, redis-cli and redis-benchmark against three processes,
# nodes killed in between.
e2e:
	cd e2e && go test -tags=long,soak ./... -count=1 -timeout=30m -v

# Drives the dashboard in Chromium, and renews the pictures in the documentation.
# Needs chromium, and npm ci in e2e/node.
pictures:
	cd e2e && go test . -run Dashboard -count=1 -v
	for page in demo cluster trouble tables operations; do cp e2e/pictures/$$page-1440-light.png docs/pictures/$$page.png; done

# Archives, packages, SBOMs and checksums of the commit, in dist. For some systems
# only: make release TARGETS='linux/amd64 darwin/arm64'
.PHONY: release tags manifests
release:
	rm -rf dist
	go -C deploy/release run . -out ../../dist $(TARGETS)

# Creates the git tag of each release in internal/test/testkit/releases.txt.
tags:
	go -C deploy/release run . -tags
	git --no-pager tag --list 'v*'

# Renews the manifests for Kubernetes after a change of the chart. Needs helm.
manifests:
	helm template quorate deploy/helm/quorate --skip-tests > deploy/kubernetes/quorate.yaml

# Quorate beside etcd, dragonboat and redis-server, in about 35
# minutes: tables, figures and a chart in bench/results. A first look:
# make bench BENCH=-quick
bench:
	go -C bench run ./peers $(BENCH)

# The limits of Quorate itself: footprint, memory, restarts, large state, wake-ups, leases.
# A first look: make strain BENCH=-quick
strain:
	go -C bench run ./strain $(BENCH)
