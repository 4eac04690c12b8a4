#!/usr/bin/env bash
# Checks that the manifests are what the chart renders.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

if ! command -v helm >/dev/null && command -v micromamba >/dev/null; then # Debian has no helm
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  timeout 2m micromamba create --yes --quiet --prefix "$work/helm" --channel conda-forge kubernetes-helm || true
  PATH=$PATH:$work/helm/bin
fi
needs helm

helm lint --quiet --strict "$deploy/helm/quorate"
helm template quorate "$deploy/helm/quorate" | diff --ignore-blank-lines "$deploy/kubernetes/quorate.yaml" - || fail 'run make manifests'
