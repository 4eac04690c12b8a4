#!/bin/sh
# The data and the secret stay, also after a purge: no package can make them again.
set -e

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
