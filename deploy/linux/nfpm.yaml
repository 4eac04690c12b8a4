# The deb and the rpm. deploy/release adds version, architecture and time. A file is one of the
# archive, or with ./ one beside this file.
name: quorate
release: "1"
section: database
priority: optional
maintainer: The Quorate authors <quorate@users.noreply.github.com>
homepage: https://github.com/quorate/quorate
license: Apache-2.0
description: |
  replicated key-value store with HTTP and the Redis protocol
  Quorate keeps keys, counters and locks on several machines with Raft. Writes
  are durable, linearizable and take effect exactly once.
contents:
  - {src: quorate, dst: /usr/bin/quorate}
  - {src: quorate.yaml, dst: /etc/quorate/quorate.yaml, type: config|noreplace}
  - {dst: /etc/quorate, type: dir}
  - {src: quorate.service, dst: /lib/systemd/system/quorate.service, packager: deb}
  - {src: quorate.service, dst: /usr/lib/systemd/system/quorate.service, packager: rpm}
  - {src: quorate.1.gz, dst: /usr/share/man/man1/quorate.1.gz}
  - {src: completion/quorate.bash, dst: /usr/share/bash-completion/completions/quorate}
  - {src: completion/quorate.fish, dst: /usr/share/fish/vendor_completions.d/quorate.fish}
  - {src: completion/quorate.zsh, dst: /usr/share/zsh/vendor-completions/_quorate, packager: deb}
  - {src: completion/quorate.zsh, dst: /usr/share/zsh/site-functions/_quorate, packager: rpm}
  - {dst: /usr/share/doc/quorate, type: dir}
  - {src: LICENSES.txt, dst: /usr/share/doc/quorate/copyright}
  - {src: CHANGELOG.md, dst: /usr/share/doc/quorate/CHANGELOG.md}
  - {src: sbom.cdx.json, dst: /usr/share/doc/quorate/sbom.cdx.json}
  - {src: ./lintian-overrides, dst: /usr/share/lintian/overrides/quorate, packager: deb, file_info: {mode: 0644}}
scripts:
  postinstall: ./postinstall.sh
  preremove: ./preremove.sh
  postremove: ./postremove.sh
rpm:
  buildhost: localhost # instead of the name of the machine
