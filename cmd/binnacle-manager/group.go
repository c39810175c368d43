package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/manager"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/state/etcd"
)

func groupFlags(f *pflag.FlagSet, o *manager.Options) {
	f.StringVar(&o.Name, "name", "", "`NAME` of this manager in its group, fixed when it becomes a member (default the host name)")
	f.StringVar(&o.AdvertiseAddr, "advertise-addr", "", "`HOST[:PORT]` at which other managers and their nodes reach --node-addr (default --advertise, else the first address of this machine)")
	f.StringSliceVar(&o.Join.Addrs, "join", nil, "join the manager group that has a node port at `HOST[:PORT]`; several may be named, and a member looks there for others whose address has changed")
	f.StringVar(&o.Join.InvitationFile, "invitation-file", "", "`FILE` with what \"binnacle managers invite\" printed, for --join")
	f.StringVar(&o.Join.SecretFile, "join-secret-file", "", "`FILE` with a random secret that all managers share, in place of invitations; whoever knows it gets the cluster key")
	f.BoolVar(&o.Join.OrCreate, "join-or-create", false, "found a new cluster if no manager of --join answers; give it to one manager only")
	f.StringSliceVar(&o.Join.Members, "members", nil, "declare the whole group by the `HOST[:PORT]` of each manager's --advertise-addr, the same list at all; the first founds the cluster if all are empty, and managers that are not named are removed")
	f.StringVar(&o.RestoreFrom, "restore-from", "", "found the cluster from this backup, a `FILE` or the folder of a scheduled one; ignored once the cluster exists")
	f.StringVar(&o.RestoreIdentityFile, "restore-identity-file", "", "`FILE` with the age identity that decrypts the cluster key in that backup")
	f.StringVar(&o.RecoverOnce, "recover-once", "", "run \"recover\" before the start, once for each `LABEL`, unless the group has a quorum; give it to the one survivor only")
	f.Int64Var(&o.ReplicationMaxBytes, "replication-max-bytes", o.ReplicationMaxBytes, "disk for the telemetry that other managers have not fetched yet, the oldest goes first (`BYTES`)")
	stateFlags(f, &o.State)
}

func stateFlags(f *pflag.FlagSet, x *etcd.External) {
	f.StringSliceVar(&x.Endpoints, "state-endpoints", nil, "`URLS` of an external etcd that keeps the control state, in place of the embedded one")
	f.StringVar(&x.Prefix, "state-prefix", x.Prefix, "`PREFIX` of all keys in the external etcd")
	f.StringVar(&x.CAFile, "state-ca-file", "", "PEM `FILE` with the authority of the external etcd (default those of the system)")
	f.StringVar(&x.CertFile, "state-cert-file", "", "PEM `FILE` with a client certificate for the external etcd")
	f.StringVar(&x.KeyFile, "state-key-file", "", "PEM `FILE` with the key of that certificate")
}

func newRecover() *cobra.Command {
	o := manager.DefaultOptions()
	var output *cli.Output
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Make the stopped survivor of a manager group a group of one",
		Long: `Recover is for a group that has lost its quorum for good. Stop the surviving manager, run this on its
data directory, and start it again. It then leads alone, with all that its copy of the control state has.
Changes that had not reached this copy are lost.

Nodes follow by themselves. Former members stop when they meet the survivor: move their folder state
away and start them with --join.`,
		Args:    cobra.NoArgs,
		PreRunE: fillSharedFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := newLogger(cmd.ErrOrStderr(), "error", "text")
			if err = errors.Join(err, o.State.Validate()); err != nil {
				return err
			}
			kept, err := peering.Recover(cmd.Context(), o.DataDir, o.State, log)
			if err != nil {
				return err
			}
			text := "This manager is now a group of one. Start it.\n"
			if kept != "" {
				text += fmt.Sprintf("The last changes before the failure may be missing: check `binnacle events`.\nThe old state is kept in %s.\n", kept)
			}
			return output.Print(cmd, map[string]any{"old_state": kept}, "%s", text)
		},
	}
	output = cli.AddOutput(cmd)
	cmd.Flags().String("config", "", sharedConfigUsage)
	cmd.Flags().StringVar(&o.DataDir, "data-dir", o.DataDir, "`DIR` of the manager")
	stateFlags(cmd.Flags(), &o.State)
	return cmd
}
