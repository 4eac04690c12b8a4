#!/usr/bin/env bash
# A one-node Kubernetes with a real kubelet, inside namespaces of its own. It changes no setting of the machine, and has no route
# to the outside, so it can pull no image. It needs root and cgroup v1, and no container engine.
#
#   cluster.sh usable           succeed if this machine can run it, and otherwise print why not
#   cluster.sh up               start it; its processes end after $LIFE seconds, but only `down` removes the cgroups
#   cluster.sh run COMMAND...   run kubectl, helm or anything else inside; $STATE is /mnt there, and the only shared folder that is writable
#   cluster.sh down             end every process, and remove the cgroups and the volumes
#
# To load an image: cluster.sh run ctr -n k8s.io images import ARCHIVE. The programs in $programs must be on the PATH;
# `.ci/run kubernetes` installs them. $DNS_CACHE is how many seconds the name server keeps an answer. With the usual 30,
# a replaced pod stays unready for that long.
set -euo pipefail
: "${STATE:?a folder for logs and volumes}" "${LIFE:=3600}" "${DNS_CACHE:=1}"
self=$(realpath "$0")
PATH=$PATH:/usr/lib/cni
programs=(etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl helm coredns
  containerd containerd-shim-runc-v2 ctr runc busybox ptp host-local loopback)
hierarchies=(cpu cpuacct cpuset memory devices freezer blkio pids systemd unified)
namespaces=(--net --mount --pid --uts --ipc --cgroup)
node=10.99.0.1
volumes=150
inside=(env -i PATH=/mnt/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/run/home KUBECONFIG=/run/kubeconfig STATE=/mnt)

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

# within SECONDS COMMAND... repeats a command until it succeeds.
within() {
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < end)) || fail "timed out: $*"
    sleep 1
  done
}

# own_cgroup prints the folder of the caller's cgroup in a hierarchy, and fails if that hierarchy is not mounted by itself.
own_cgroup() {
  local key=$1 path
  case $1 in
  systemd) key=name=systemd ;;
  unified) key= ;;
  esac
  path=$(awk -F: -v key="$key" '$2 == key { print $3 }' /proc/self/cgroup)
  [[ -n $path && -w /sys/fs/cgroup/$1$path ]] && printf '%s\n' "/sys/fs/cgroup/$1${path%/}"
}

usable() {
  local name
  for name in "${programs[@]}" unshare nsenter ip nft openssl; do
    command -v "$name" >/dev/null || fail "there is no $name"
  done
  unshare "${namespaces[@]}" --fork true 2>/dev/null || fail 'it needs namespaces, and so root'
  for name in "${hierarchies[@]}"; do
    own_cgroup "$name" >/dev/null || fail "it needs cgroup v1, with a hierarchy /sys/fs/cgroup/$name of its own"
  done
}

up() {
  local name file parent group
  usable
  [[ ! -e $STATE/cgroups ]] || fail 'the cluster is already up'
  mkdir -p "$STATE"/{bin,log,volumes}
  cp "$self" "$STATE/bin/cluster.sh"
  for name in "${programs[@]}"; do
    file=$(realpath "$(command -v "$name")")
    ln -f "$file" "$STATE/bin/$name" 2>/dev/null || cp "$file" "$STATE/bin/$name"
  done
  # A child of the caller's cgroup in each hierarchy, so that the caller's limits still apply.
  for name in "${hierarchies[@]}"; do
    parent=$(own_cgroup "$name")
    group=$parent/quorate-kube-$$
    mkdir "$group"
    echo "$group" >>"$STATE/cgroups"
    case $name in
    cpu) echo 4096 >"$group/cpu.shares" ;; # otherwise the whole cluster weighs as much as one process
    cpuset)
      cat "$parent/cpuset.cpus" >"$group/cpuset.cpus"
      cat "$parent/cpuset.mems" >"$group/cpuset.mems"
      ;;
    esac
  done
  # The end of the namespace's first process ends all others, and with them the mounts and the network.
  (
    while read -r group; do
      echo $BASHPID >"$group/cgroup.procs"
    done <"$STATE/cgroups"
    exec timeout -s KILL "$LIFE" unshare "${namespaces[@]}" --propagation private --fork --kill-child \
      "${inside[@]}" STATE="$STATE" DNS_CACHE="$DNS_CACHE" bash "$STATE/bin/cluster.sh" init
  ) >"$STATE/log/init" 2>&1 </dev/null &
  within 600 test -e "$STATE/ready" -o -e "$STATE/failed"
  [[ -e $STATE/ready ]] || fail "$(tail "$STATE/log/init")"
}

run() { nsenter --target "$(<"$STATE/init.pid")" --mount --net --pid --uts --ipc --wdns=/mnt "${inside[@]}" "$@"; }

down() {
  local pid group
  [[ -e $STATE/cgroups ]] || return 0
  pid=$(cat "$STATE/init.pid" 2>/dev/null || true)
  group=$(head -n1 "$STATE/cgroups")
  # After $LIFE, another process may have that id.
  if [[ -n $pid ]] && grep -qs "/${group##*/}" "/proc/$pid/cgroup"; then
    kill -KILL "$pid"
  fi
  # A cgroup can be removed only when its last process has ended.
  while read -r group; do
    [[ ! -d $group ]] || within 120 find "$group" -depth -type d -exec rmdir {} +
  done <"$STATE/cgroups"
  rm -rf "${STATE:?}"/{cgroups,init.pid,ready,failed,volumes,bin}
}

# init is the first process in the namespaces. The functions below run only there.
init() {
  local pid
  [[ $$ == 1 ]] || fail 'only up may run init'
  trap 'touch "$STATE/failed"' EXIT
  read -r pid _ </proc/self/stat # /proc is still the machine's
  echo "$pid" >"$STATE/init.pid"
  contain_files
  contain_network
  configure
  start_kubernetes
  create_volumes
  within 120 kubectl wait --for condition=Ready node/node --timeout 5s
  within 120 kubectl get serviceaccount default
  touch ready
  while true; do
    wait || true
    sleep 1
  done
}

# contain_files makes the machine's files read-only, and covers every folder that may hold one of its sockets.
contain_files() {
  local name setting file
  mount --bind "$STATE" /mnt
  STATE=/mnt
  cd /mnt
  mount -t proc proc /proc
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net # it belongs to the new network namespace
  mount -o remount,bind,ro /proc/sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for name in "${hierarchies[@]}"; do # in a new cgroup namespace, each mount shows only the cluster's own cgroup
    mkdir "/sys/fs/cgroup/$name"
    case $name in
    unified) mount -t cgroup2 cgroup2 "/sys/fs/cgroup/$name" ;;
    systemd) mount -t cgroup -o none,name=systemd cgroup "/sys/fs/cgroup/$name" ;;
    *) mount -t cgroup -o "$name" cgroup "/sys/fs/cgroup/$name" ;;
    esac
  done
  for name in /run /var/lib /var/log /var/tmp /tmp; do
    mount -t tmpfs tmpfs "$name"
  done
  # The kubelet insists on these values. It is shown plain files, and the machine's own values stay as they are.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mkdir /run/dev /run/home /run/cni
  mount -t tmpfs -o mode=755 tmpfs /run/dev
  for name in null zero full random urandom tty; do
    touch "/run/dev/$name"
    mount --bind "/dev/$name" "/run/dev/$name"
  done
  mkdir /run/dev/{pts,shm}
  mount -t devpts -o newinstance,ptmxmode=666 devpts /run/dev/pts
  ln -s pts/ptmx /run/dev/ptmx
  ln -s /proc/self/fd /run/dev/fd
  ln -s null /run/dev/kmsg
  mount --move /run/dev /dev
  echo "nameserver $node" >/run/resolv.conf
  mount --bind /run/resolv.conf /etc/resolv.conf
  echo '127.0.0.1 localhost' >/run/hosts
  mount --bind /run/hosts /etc/hosts
  mount -o remount,bind,ro /
  mount --make-rshared / # the kubelet needs it; the mounts were made private first, so nothing reaches the machine
}

# contain_network gives the node's address to a bridge without ports. There is no default route.
contain_network() {
  hostname node
  ip link set lo up
  ip link add eth0 type bridge
  ip addr add "$node/24" dev eth0
  ip link set eth0 up
  ip route add 10.96.0.0/16 dev eth0
  echo 1 >/proc/sys/net/ipv4/ip_forward
}

configure() {
  local token
  openssl req -x509 -newkey rsa:2048 -nodes -keyout /run/key -out /run/crt -subj /CN=node -addext "subjectAltName=IP:$node" 2>/dev/null
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >/run/tokens
  cat >/run/kubeconfig <<END
{"apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
 "clusters": [{"name": "c", "cluster": {"server": "https://$node:6443", "certificate-authority": "/run/crt"}}],
 "users": [{"name": "u", "user": {"token": "$token"}}]}
END
  chmod 600 /run/kubeconfig
  cat >/run/cni/10.conflist <<END
{"cniVersion": "0.4.0", "name": "pods",
 "plugins": [{"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.0.0/22", "routes": [{"dst": "10.0.0.0/8"}]}}]}
END
  # restrict_oom_score_adj: without CAP_SYS_RESOURCE, no process may lower its OOM score, so containerd must not ask for that.
  cat >/run/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/mnt/bin", conf_dir = "/run/cni"}
END
  cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/volume-plugins
clusterDNS: [$node]
clusterDomain: cluster.local
resolvConf: ""
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
END
  # Answers, and the lack of one, are cached. No name is forwarded.
  cat >/run/Corefile <<END
.:53 {
  bind $node
  kubernetes cluster.local in-addr.arpa {
    kubeconfig /run/kubeconfig c
    ttl $DNS_CACHE
  }
  cache $DNS_CACHE
}
END
}

start() { "$@" >"log/$1" 2>&1 & }

start_kubernetes() {
  start etcd --data-dir /var/lib/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
  start containerd --config /run/containerd.toml
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$node" --tls-cert-file /run/crt --tls-private-key-file /run/key \
    --token-auth-file /run/tokens --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/16 --service-account-issuer "https://$node" \
    --service-account-key-file /run/crt --service-account-signing-key-file /run/key --kubelet-preferred-address-types InternalIP \
    --feature-gates SizeBasedListCostEstimate=false # etcd 3.4 is too old for it
  within 120 ctr version
  import_pause
  within 240 kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig /run/kubeconfig --leader-elect=false --secure-port 0 --service-account-private-key-file /run/key \
    --root-ca-file /run/crt --flex-volume-plugin-dir /var/lib/volume-plugins
  start kube-scheduler --kubeconfig /run/kubeconfig --leader-elect=false --secure-port 0
  start kubelet --kubeconfig /run/kubeconfig --config /run/kubelet.yaml --node-ip "$node"
  start kube-proxy --kubeconfig /run/kubeconfig --proxy-mode nftables --cluster-cidr 10.244.0.0/22 --oom-score-adj 0 \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
  start coredns -conf /run/Corefile
}

# import_pause creates the image that holds the namespaces of a pod, in the format of `docker save`. busybox must be static.
import_pause() (
  cd "$(mktemp -d)"
  tar --create --file layer.tar --directory /mnt/bin busybox
  cat >config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux",
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <layer.tar | cut -c-64)"]},
 "config": {"User": "65532:65532", "Entrypoint": ["/busybox", "sleep", "2147483647"]}}
END
  echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
  tar --create manifest.json config.json layer.tar | ctr -n k8s.io images import - >/dev/null
)

# create_volumes creates local volumes, each for one use. Like a new disk, each belongs to root. Their sizes are not enforced.
create_volumes() {
  local i
  {
    echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": true,
      "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
    for ((i = 1; i <= volumes; i++)); do
      mkdir -p "volumes/v$i/lost+found"
      cat <<END
{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v$i"}, "spec": {"storageClassName": "local",
 "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce", "ReadWriteMany"], "local": {"path": "/mnt/volumes/v$i"},
 "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}}}
END
    done
  } | kubectl create --validate=false --filename - >/dev/null
}

case ${1:-} in
usable | up | down | init) "$1" ;;
run) run "${@:2}" ;;
*) fail "usage: $0 usable | up | run COMMAND... | down" ;;
esac
