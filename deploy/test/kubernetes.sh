#!/usr/bin/env bash
# Runs internal/test/kubernetes with the image of a release. Further arguments are flags for the tests, such as -test.run=/restore.
#
# With $LOAD_IMAGE, the tests use the current context of your kubeconfig, which must have one node. The variable is the command that
# loads an image archive there, such as `kind load image-archive`. Otherwise they get a cluster from cluster.sh.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

needs buildah kubectl helm
cluster=$deploy/test/cluster.sh
STATE=$(mktemp -d)
export STATE
trap '"$cluster" down && rm -rf "$STATE"' EXIT
if [[ -z ${LOAD_IMAGE:-} ]]; then
  reason=$("$cluster" usable 2>&1) || left_out "$reason"
fi

# Nothing can be built inside the cluster of cluster.sh, so the tests first put what they need into a folder.
cd "$deploy/../internal/test/kubernetes"
go test -c -vet=off -tags=long -o "$STATE/kubernetes.test"
"$STATE/kubernetes.test" -test.run='^TestPrepare$' -dist="$dist" -kit="$STATE/kit"
[[ -e $STATE/kit/images ]] || left_out 'the images could not be built'

cd "$STATE"
tests=(./kubernetes.test -test.v -test.timeout=50m -test.parallel=6 -kit=kit "${@:2}")
if [[ -n ${LOAD_IMAGE:-} ]]; then
  "${tests[@]}" -load="$LOAD_IMAGE"
else
  "$cluster" up
  "$cluster" run "${tests[@]}" -load='ctr -n k8s.io images import'
fi
