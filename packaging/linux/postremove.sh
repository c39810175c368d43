#!/bin/sh
# Only dpkg's purge deletes data. The user stays, since it may own other files.
set -e
service=@SERVICE@

if [ "$1" = purge ]; then
  if [ -d "/var/lib/$service" ]; then
    find "/var/lib/$service" -xdev -mindepth 1 -delete || true
    rmdir "/var/lib/$service" || true # it may be a mount point
  fi
  if [ "$service" = binnacle-gateway ]; then
    rm -f /etc/binnacle/join.token
  fi
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
