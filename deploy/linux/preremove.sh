#!/bin/sh
# For a removal, and not an upgrade, dpkg passes "remove" and rpm 0.
set -e

if [ "$1" = remove ] || [ "$1" = 0 ]; then
  if [ -d /run/systemd/system ]; then
    systemctl stop quorate.service
    systemctl reset-failed quorate.service 2>/dev/null || true # fails if it has not failed
  fi
  if command -v systemctl >/dev/null; then
    systemctl --quiet disable quorate.service
  fi
fi
