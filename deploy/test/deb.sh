#!/usr/bin/env bash
# Boots a fresh Debian with systemd in a container without a network, and runs deb-inside.sh in it.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

needs mmdebstrap systemd-nspawn
[[ $(id -u) == 0 ]] || left_out 'it needs root'
if [[ -z ${ISOLATED:-} ]]; then # while there is a network
  machine=$(mktemp -d)
  cgroup=$(sed -n 's/^0:://p' /proc/self/cgroup) # systemd-nspawn leaves empty ones below it
  trap 'rm -rf --one-file-system "$machine"; rmdir /sys/fs/cgroup{,/unified,/systemd}"$cgroup"/{payload/init.scope,payload,supervisor} 2>/dev/null || true' EXIT
  timeout 3m mmdebstrap --quiet --mode=root --variant=essential --include=systemd,dbus bookworm "$machine" || left_out 'Debian could not be downloaded'
  export machine
  (isolate)
  exit
fi
isolate

# boot runs a command as the only service of the machine, and returns its exit code.
boot() {
  systemd-nspawn --quiet --directory="$machine" --register=no --keep-unit --console=read-only --bind-ro="$dist:/dist" --bind-ro="$deploy/test:/test" \
    --boot -- systemd.show_status=no "systemd.run=$1" systemd.run_success_action=exit systemd.run_failure_action=exit
}
boot /bin/true >/dev/null 2>&1 || left_out 'systemd does not boot in a container here'
boot '"/test/deb-inside.sh /dist"'
[[ -e $machine/passed ]] || fail 'the checks did not run to their end'
