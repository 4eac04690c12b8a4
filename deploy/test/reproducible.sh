#!/usr/bin/env bash
# Makes the release again, from another clone, at another time and with other settings. It must be the same.
# With COLD=1, nothing comes from the build cache. Then it checks that a tag becomes the version.
# shellcheck source=deploy/test/common.sh
source "$(dirname "$0")/common.sh"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mapfile -t targets < <(sed -n 's|.*_\(.*\)_\(.*\)\.cdx\.json$|\1/\2|p' "$dist/SHA256SUMS")
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)

umask 077
export TZ=Asia/Tokyo GOFLAGS=-tags=netgo GOAMD64=v2 SOURCE_DATE_EPOCH=1 QUORATE_NAME=other
[[ -z ${COLD:-} ]] || export GOCACHE=$work/cache
git clone --quiet --shared "$deploy/.." "$work/clone"
cd "$work"
env -u GOFLAGS -u GOAMD64 go -C clone/deploy/release build -o "$work/release" .
(cd clone && ../release -out ../again "${targets[@]}" >/dev/null)
diff --recursive "$dist" again || fail 'two builds of one commit differ'
printf '   %d files are equal\n' "$(find again -type f | wc -l)"

host=$(go env GOOS)_$(go env GOARCH)
git -C clone tag v1.99.0
(cd clone && ../release -out ../tagged "${host/_//}" >/dev/null)
tar --extract --file "tagged/quorate_1.99.0_$host.tar.gz" --strip-components 1
./quorate version | tee version
grep -q '^quorate v1\.99\.0 ' version || fail 'the version is not the tag'
grep -q "^commit *$(git -C clone rev-parse HEAD) of [^,]*$" version || fail 'the commit is wrong'
