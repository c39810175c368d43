#!/bin/sh
# dpkg passes "configure" and the previous version, if there was one.
# rpm passes the number of installed versions.
set -e
service=@SERVICE@

systemd-sysusers "$service.conf"
systemd-tmpfiles --create "$service.conf"

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
if ! systemctl --quiet is-active "$service"; then
  case "$1:${2:-}" in
  configure: | 1:) echo "To start it: systemctl enable --now $service" ;;
  esac
elif [ "$service" = binnacle-gateway ]; then
  # A restart drains the node, which a whole fleet must not do at once.
  echo "To finish the upgrade, one gateway at a time: systemctl restart $service"
elif command -v deb-systemd-invoke >/dev/null; then # it obeys policy-rc.d
  deb-systemd-invoke try-restart "$service.service" || true
else
  systemctl try-restart "$service" || true
fi
