package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/grafana"
)

func newGrafanaClusters(conn *connection) *cobra.Command {
	var login grafanaLogin
	var federation grafana.Federation
	var authorizationFile, dir string
	cmd := &cobra.Command{
		Use:   "clusters --engine-url URL --tenants NAMES",
		Short: "Install the dashboard that shows several clusters, or write it to files",
		Long: `Clusters installs the dashboard Binnacle / Clusters and its data source. They read a Cortex or Mimir in
which each cluster has a tenant, and which has tenant federation enabled. Run the command again when a
cluster is added or retired. It calls no manager.

With --dir it writes files, which you mount like those of "binnacle grafana export". Grafana then takes the
engine's Authorization header from its variable BINNACLE_ENGINE_AUTHORIZATION.`,
		Example: `  binnacle grafana clusters --url http://grafana:3000 --grafana-token-file grafana.token \
    --engine-url http://cortex:9009/prometheus --tenants eu,us`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if federation.URL == "" || len(federation.Tenants) == 0 {
				return usageError{errors.New("--engine-url and --tenants are required, as in --engine-url http://cortex:9009/prometheus --tenants eu,us")}
			}
			callsGrafana := cmd.Flags().Changed("url") || authorizationFile != ""
			if dir != "" && callsGrafana {
				return usageError{errors.New("--dir only writes files, and they hold no secret: leave out --url and --engine-authorization-file")}
			}
			if err := readFlagFile("--engine-authorization-file", authorizationFile, &federation.Authorization); err != nil {
				return err
			}
			if err := federation.Validate(); err != nil {
				return usageError{err}
			}
			if dir != "" {
				return exportFederation(conn, cmd, federation, dir)
			}
			if err := login.complete(conn, cmd); err != nil {
				return err
			}
			if err := login.InstallFederation(cmd.Context(), federation); err != nil {
				return err
			}
			return conn.done(cmd, result{"url": login.URL}, "")
		},
	}
	login.addFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&federation.URL, "engine-url", "", "`URL` at which Grafana reaches the engine's Prometheus API")
	f.StringSliceVar(&federation.Tenants, "tenants", nil, "comma-separated `NAMES` of the clusters' tenants; at least two")
	f.StringVar(&authorizationFile, "engine-authorization-file", "", "`FILE` with the value of the Authorization header that Grafana sends to the engine, such as \"Bearer TOKEN\"")
	f.StringVar(&dir, "dir", "", "write files below `DIR` instead of calling Grafana")
	return cmd
}

func exportFederation(conn *connection, cmd *cobra.Command, federation grafana.Federation, dir string) error {
	files, err := federation.Files()
	if err != nil {
		return err
	}
	for path, content := range files {
		to := filepath.Join(dir, filepath.FromSlash(path))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, content, 0o644); err != nil {
			return err
		}
	}
	return conn.done(cmd, result{"dir": dir, "files": len(files)}, "%d files below %s\n", len(files), dir)
}
