apiVersion: v2
name: binnacle
description: A cluster manager for KrakenD-style API gateways, with its gateways
type: application
version: 0.11.0
appVersion: 0.11.0
# The gateways' drain hook is a sleep action, which is on by default since 1.30.
kubeVersion: ">=1.30.0-0"
keywords: [api-gateway, krakend, opentelemetry]
