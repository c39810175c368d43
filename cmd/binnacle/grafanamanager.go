package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/grafana"
)

// This file finds what Grafana's data sources must know about a manager.

// identifyTimeout is short, because an address that is meant for Grafana may lead nowhere from here.
const identifyTimeout = 5 * time.Second

// identifyCluster asks for the ID of the cluster that is being provisioned. The command's own
// manager may belong to another cluster, so only the installer's addresses are asked.
func identifyCluster(ctx context.Context, conn *connection, in grafana.Installer, caFile string) (binnacle.ClusterID, error) {
	own, ownToken, err := conn.credentials()
	if err != nil {
		return "", err
	}
	ask := func(address string) (binnacle.ClusterID, error) {
		token := in.ReaderToken
		trusted := caFile
		if slices.Contains(splitManagers(own.Manager), address) {
			token = cmp.Or(token, ownToken)
			trusted = cmp.Or(own.CAFile, caFile)
		}
		hc, err := trusting(trusted)
		if err != nil {
			return "", err
		}
		client, err := api.NewClient(address, token, hc)
		if err != nil {
			return "", err
		}
		ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
		defer cancel()
		cluster, err := client.Cluster(ctx)
		return cluster.ID, err
	}
	id, err := ask(in.ManagerURL)
	if err != nil && in.PageURL != "" {
		return ask(in.PageURL)
	}
	return id, err
}

// readManagerCA gives the installer the certificates of a file, if one is named.
func readManagerCA(file string, in *grafana.Installer) error {
	if file == "" {
		return nil
	}
	if err := readFlagFile("--manager-ca-file", file, &in.ManagerCA); err != nil {
		return err
	}
	hasCertificate := x509.NewCertPool().AppendCertsFromPEM([]byte(in.ManagerCA))
	if !hasCertificate || strings.Contains(in.ManagerCA, "PRIVATE KEY") {
		return usageError{fmt.Errorf("--manager-ca-file %s: want PEM certificates without a key, such as the manager's tls/ca.pem", file)}
	}
	if !strings.HasPrefix(in.ManagerURL, "https://") {
		return usageError{errors.New("--manager-ca-file needs a --manager-url that begins with https://")}
	}
	return nil
}
