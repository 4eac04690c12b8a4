#!/usr/bin/env bash
# Does with podman what Kubernetes does with the StatefulSet. Arguments, secret, probes and hook are read from the
# manifest; names, user and volumes are those that a pod would have.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

needs dpkg podman curl
isolate
build_image

manifest=$deploy/kubernetes/quorate.yaml
mapfile -t args < <(sed -n '/^ *args:/,/^ *env:/{s/ #.*//; s/^ *- //p}' "$manifest")
mapfile -t probes < <(sed -n 's/.*httpGet: {path: "\?\([^",]*\).*/\1/p' "$manifest")
secret=$(sed -n 's/.*QUORATE_SECRET_FILE, value: \([^}]*\).*/\1/p' "$manifest")
read -ra hook < <(sed -n '/exec: {command:/{s/.*\[//; s/[],}]//g; p}' "$manifest")
((${#probes[@]} == 3)) || fail "the probes are ${probes[*]}"

podman network create pods >/dev/null
install -d secret
archive/quorate secret | install --group 65532 --mode 0440 /dev/stdin secret/secret

# start starts a pod, with a new IP address each time, and waits for its startup and liveness probes.
start() {
  local pod=quorate-$1 expanded probe
  expanded=("${args[@]//\$(POD_NAME)/$pod}")
  install -d --group 65532 --mode 2775 "$pod" "$pod/lost+found"
  podman run --detach --name "$pod" --hostname "$pod" --network pods --network-alias "$pod.quorate-peers.shop.svc.cluster.local" \
    --user 65532:65532 --read-only --read-only-tmpfs=false --cap-drop ALL --env "QUORATE_SECRET_FILE=$secret" \
    --volume "$work/$pod:/data" --volume "$work/secret:/secret:ro" quorate "${expanded[@]//\$(POD_NAMESPACE)/shop}" >/dev/null
  for probe in "${probes[@]:0:2}"; do
    eventually passes "$1" "$probe"
  done
}
passes() { curl --noproxy '*' --fail --silent --show-error "http://$(address "$1"):7300$2"; }
ready() { passes "$1" "${probes[2]}"; }
prestop() { podman exec "quorate-$1" "${hook[@]}" "${@:2}"; }
address() { podman inspect --format '{{.NetworkSettings.Networks.pods.IPAddress}}' "quorate-$1"; }
delete() { prestop "$1" --timeout 2m >/dev/null && podman rm --force --time 30 "quorate-$1" >/dev/null; }
on() { podman exec "quorate-$1" quorate "${@:2}" --timeout 1m; }

echo '-- each pod is alive before the next one exists, and ready only in a cluster'
start 0
! ready 0 2>/dev/null || fail 'a pod without a cluster is ready'
start 1
start 2
for i in 0 1 2; do
  eventually ready $i
done
on 0 members --wait healthy
prints 1 on 1 inc hits

echo '-- the certificate and the HTTP API know the name of the Service'
archive/quorate ca --secret-file secret/secret >ca.crt
on 0 users set shop 'on ~* +@all' --generate-password >password
eventually curl --noproxy '*' --fail --silent --show-error --cacert ca.crt --oauth2-bearer "$(<password)" \
  --resolve "quorate.shop.svc:7300:$(address 2)" https://quorate.shop.svc:7300/get --data '{"key":"hits"}'

echo '-- a rolling update, in which the last pod loses its volume'
for i in 2 1 0; do
  delete $i
  ((i > 0)) || rm -r quorate-0
  start $i
  eventually ready $i
done
on 0 members --wait healthy,quorate-0=voter >/dev/null
prints 2 on 0 inc hits

echo '-- an update waits while a pod with a lower number is down'
delete 0
! prestop 2 --timeout 5s 2>/dev/null || fail 'the hook lets a second voter stop'
start 0
prestop 2 --timeout 2m >/dev/null

echo '-- all pods restart together'
podman rm --force --time 30 quorate-{0,1,2} >/dev/null
for i in 0 1 2; do
  start $i
done
for i in 0 1 2; do
  eventually ready $i
done

echo '-- one more replica, and one less'
start 3
on 0 members --wait healthy,quorate-3=standby >/dev/null
delete 3
prints 'quorate-3 was removed' on 0 members remove quorate-3
on 0 members --wait healthy >/dev/null
