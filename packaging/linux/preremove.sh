#!/bin/sh
# dpkg passes "remove" and rpm passes 0, unless this is a part of an upgrade.
set -e
service=@SERVICE@

case "$1" in
remove | 0)
  systemctl --quiet --no-reload disable "$service" || true
  if [ -d /run/systemd/system ]; then
    systemctl stop "$service" || true
  fi
  ;;
esac
