package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

func newGrafana(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "grafana", Short: "Install the dashboards in Grafana, or write them to files"}
	cmd.AddCommand(newGrafanaProvision(conn), newGrafanaExport(conn), newGrafanaClusters(conn))
	return cmd
}

// grafanaLogin is an installer whose address and token come from flags.
type grafanaLogin struct {
	grafana.Installer
	tokenFile string
}

func (g *grafanaLogin) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&g.URL, "url", os.Getenv("GRAFANA_URL"), "address of Grafana (`URL`; GRAFANA_URL)")
	f.StringVar(&g.tokenFile, "grafana-token-file", "", "`FILE` with the token of a Grafana service account")
	f.StringVar(&g.Token, "token", "", "Grafana service account `TOKEN` (GRAFANA_TOKEN); other users of this machine may see it, so prefer --grafana-token-file")
}

// complete checks the flags and reads the token.
func (g *grafanaLogin) complete(conn *connection, cmd *cobra.Command) error {
	if g.URL == "" {
		return usageError{errors.New("--url is missing: the address of Grafana, such as http://grafana:3000")}
	}
	if err := readFlagFile("--grafana-token-file", g.tokenFile, &g.Token); err != nil {
		return err
	}
	g.Token = cmp.Or(g.Token, os.Getenv("GRAFANA_TOKEN"))
	if g.Token == "" {
		return usageError{errors.New("a Grafana token is required: set --grafana-token-file, --token or GRAFANA_TOKEN")}
	}
	g.Say = func(format string, args ...any) { printf(conn.progress(cmd), format+"\n", args...) }
	return nil
}

// readFlagFile sets a value to the text of the file that a flag names, if it names one.
func readFlagFile(flag, file string, value *string) error {
	if file == "" {
		return nil
	}
	b, err := textfile.Read(file)
	if err != nil {
		return usageError{fmt.Errorf("%s: %w", flag, err)}
	}
	*value = strings.TrimSpace(string(b))
	return nil
}

func newGrafanaProvision(conn *connection) *cobra.Command {
	var in grafanaLogin
	var readerFile, caFile string
	cmd := &cobra.Command{
		Use:   "provision --url URL",
		Short: "Install data sources and dashboards into a running Grafana",
		Long: `Provision creates two data sources (metrics and traces of the manager), a folder and the dashboards,
through Grafana's HTTP API. Run it again after an upgrade: it replaces the dashboards, and keeps your
settings in the data sources. Each further cluster gets two data sources of its own.

The token must belong to a Grafana service account with the Admin role. Grafana reaches the manager at
--manager-url with the token of --reader-token-file: give it the manager's reader.token. Without it,
existing data sources keep their token.

A Grafana in a container does not reach 127.0.0.1. Start the manager with --http-addr :9897, and pass
--manager-url http://host.docker.internal:9897, or the name of the manager's service as the host.`,
		Example: `  binnacle grafana provision --url http://grafana:3000 --grafana-token-file grafana.token \
    --manager-url http://10.0.0.5:9897 \
    --reader-token-file /var/lib/binnacle-manager/tokens/reader.token`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := conn.target()
			if err != nil {
				return err
			}
			in.ManagerURL = cmp.Or(in.ManagerURL, splitManagers(t.Manager)[0])
			if err := in.complete(conn, cmd); err != nil {
				return err
			}
			if err := readFlagFile("--reader-token-file", readerFile, &in.ReaderToken); err != nil {
				return err
			}
			if err := readManagerCA(caFile, &in.Installer); err != nil {
				return err
			}
			in.Cluster, err = identifyCluster(cmd.Context(), conn, in.Installer, caFile)
			if err != nil {
				in.Say("looking for the data sources by their address alone, because the cluster's ID is unknown: %v", err)
			}
			if err := in.Install(cmd.Context()); err != nil {
				return err
			}
			in.Say("open the dashboard Overview first; start the manager with --grafana-url to link its web UI to it")
			return conn.done(cmd, result{"url": in.URL}, "")
		},
	}
	in.addFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&in.ManagerURL, "manager-url", "", "`URL` at which Grafana reaches the manager (default the one this command uses)")
	f.StringVar(&in.PageURL, "page-url", "", "`URL` at which browsers reach the manager, for links to traces (default --manager-url)")
	f.StringVar(&caFile, "manager-ca-file", "", "PEM `FILE` with the CA by which Grafana verifies the manager, such as the tls/ca.pem of --tls=auto")
	f.StringVar(&readerFile, "reader-token-file", "", "`FILE` with the token that Grafana uses to query the manager, usually reader.token")
	return cmd
}

func newGrafanaExport(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "export DIR",
		Short: "Write dashboards and provisioning files below DIR",
		Long: `Export writes dashboards/*.json and provisioning/. Mount the first at
/var/lib/grafana/dashboards/binnacle and the second at /etc/grafana/provisioning. The manager serves the
same files at /grafana/.`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			n := 0
			err := fs.WalkDir(grafana.Files, ".", func(path string, d fs.DirEntry, err error) error {
				if err != nil {
					return err
				}
				to := filepath.Join(args[0], filepath.FromSlash(path))
				if d.IsDir() {
					return os.MkdirAll(to, 0o755)
				}
				b, err := fs.ReadFile(grafana.Files, path)
				if err != nil {
					return err
				}
				n++
				return os.WriteFile(to, b, 0o644)
			})
			if err != nil {
				return err
			}
			return conn.done(cmd, result{"dir": args[0], "files": n}, "%d files below %s\n", n, args[0])
		},
	}
}
