#!/usr/bin/env bash
# Checks that the manifests are what the chart renders, and its service account.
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

# renders SETTINGS TEXT... checks that the manifests for some settings have each text.
renders() {
  local manifests text
  manifests=$(helm template quorate "$deploy/helm/quorate" --set "$1")
  for text in "${@:2}"; do
    [[ $manifests == *"$text"* ]] || fail "with $1, the manifests lack $text"
  done
}
renders stopWaitSeconds=null 'terminationGracePeriodSeconds: 3640' 'prestop, --timeout=3600s'
renders stopWaitSeconds=60 'terminationGracePeriodSeconds: 100' 'prestop, --timeout=60s'
[[ $(helm template quorate "$deploy/helm/quorate" --set stopWaitSeconds=0) != *preStop:* ]] || fail 'stopWaitSeconds=0 leaves the hook'
renders serviceAccount=null 'automountServiceAccountToken: false'
renders serviceAccount.name=backups 'serviceAccountName: "backups"' 'automountServiceAccountToken: true'
renders serviceAccount.create=true,serviceAccount.annotations.role=arn \
  $'kind: ServiceAccount\nmetadata:\n  name: "quorate"' 'annotations: {"role":"arn"}' 'serviceAccountName: "quorate"'
