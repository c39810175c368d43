// Package e2e tests the chart and the plain manifests on a real Kubernetes of one node.
// `make test-kubernetes` runs it; `go test` alone skips it.
//
// A kubelet that is really root changes the kernel's settings. So the cluster runs in a
// user namespace whose root is an unprivileged user, with its own mounts, processes and
// network. The test enters these namespaces, and no traffic can leave them.
package e2e
