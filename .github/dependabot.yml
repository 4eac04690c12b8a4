version: 2
updates:
  # One pull request for all modules: most of them replace the root module, and must be tidied with it.
  - package-ecosystem: gomod
    directories:
      - /
      - /bench
      - /bench/counter/*
      - /deploy/release
      - /e2e
      - /examples/etcd
      - /examples/etcd/check
      - /examples/grpc
      - /examples/reference
      - /examples/routers
      - /examples/tracing
      - /tools
    schedule:
      interval: monthly
    groups:
      go:
        patterns: ['*']
    # Newer versions would keep modules with raft-boltdb from adding Quorate: see docs/internals/decisions.md.
    ignore:
      - dependency-name: github.com/hashicorp/raft
        versions: ['>= 1.8.0']
      - dependency-name: github.com/hashicorp/go-metrics
        versions: ['>= 0.7.0']
  - package-ecosystem: npm
    directory: /e2e/node
    schedule:
      interval: monthly
    groups:
      npm:
        patterns: ['*']
  - package-ecosystem: maven
    directory: /examples/tickets/clients/java
    schedule:
      interval: monthly
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']
