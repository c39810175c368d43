#!/bin/sh
set -eu
sed "s|http://orders:8000|$ORDERS_URL|" /opt/gateway/krakend.in > /opt/gateway/krakend.json
exec krakend run -c /opt/gateway/krakend.json
