// Package check tests the example from outside: with real clients, against a real etcd, and with the storage tests of
// Kubernetes. It is a module of its own, so that the example does not depend on those. The tests need Linux and the build
// tags long and soak. ".ci/run etcd" installs their programs and runs them.
package check
