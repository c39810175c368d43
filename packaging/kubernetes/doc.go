// Package kubernetes holds the Helm chart and the plain manifests rendered from it.
// Its only code is the tests, which render the chart with Helm and check the result
// against the API types of Kubernetes and against our own programs. Package e2e
// installs the chart on a real cluster.
package kubernetes
