// Package kubernetes tests the Helm chart and the image on a real Kubernetes of one node. Its scenarios run the commands of the
// manual as they are written, each in a namespace of its own, while a pod increments a counter that must stay exact.
//
// The tests need a kubeconfig, kubectl, helm and a command that loads an image. They leave starting the cluster to
// deploy/test/kubernetes.sh, which .ci/run kubernetes runs, and are skipped without that script's flags.
package kubernetes
