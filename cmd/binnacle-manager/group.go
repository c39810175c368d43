package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/manager"
	"github.com/binnacle-project/binnacle/manager/peering"
)

func groupFlags(f *pflag.FlagSet, o *manager.Options) {
	f.StringVar(&o.Name, "name", "", "`NAME` of this manager in its group, which cannot change after it has joined (default the host name)")
	f.StringVar(&o.AdvertiseAddr, "advertise-addr", "", "`HOST[:PORT]` at which other managers and their nodes reach --node-addr (default --advertise, else the first address of this machine)")
	f.StringSliceVar(&o.Join.Addrs, "join", nil, "join the manager group through the node API at `HOST[:PORT]`; repeatable; members also use it to find managers whose address has changed")
	f.StringVar(&o.Join.InvitationFile, "invitation-file", "", "`FILE` with the output of \"binnacle managers invite\", for --join")
	f.StringVar(&o.Join.SecretFile, "join-secret-file", "", "`FILE` with a random secret that all managers share instead of invitations; anyone who knows it can obtain the cluster key")
	f.BoolVar(&o.Join.OrCreate, "join-or-create", false, "create a new cluster if no manager in --join responds; set it on one manager only")
	f.StringSliceVar(&o.Join.Members, "members", nil, "`HOST[:PORT]` of each manager's --advertise-addr; use the same list on all managers; the first creates the cluster if none has data, and unlisted managers are removed")
	f.StringVar(&o.RestoreFrom, "restore-from", "", "create the cluster from this backup, a `FILE`, a scheduled backup, or the folder of those for the newest; ignored once the cluster exists")
	f.BoolVar(&o.RestoreConfirm, "restore-confirm", false, "confirm that the manager of --restore-from is gone, so that this one sends alerts and heartbeats at once")
	f.StringVar(&o.RestoreIdentityFile, "restore-identity-file", "", "`FILE` with the age identity that decrypts the cluster key in the backup to restore")
	f.StringVar(&o.RecoverOnce, "recover-once", "", "run \"recover\" before starting, once per `LABEL`, unless the group has a quorum; set it only on the surviving manager")
	f.Int64Var(&o.ReplicationMaxBytes, "replication-max-bytes", o.ReplicationMaxBytes, "maximum disk space for telemetry that other managers have not fetched yet; the oldest is dropped first (`BYTES`)")
	stateFlags(f, &o.State)
}

func stateFlags(f *pflag.FlagSet, x *etcd.External) {
	f.StringSliceVar(&x.Endpoints, "state-endpoints", nil, "`URLS` of an external etcd for the control state, instead of the embedded one")
	f.StringVar(&x.Prefix, "state-prefix", x.Prefix, "`PREFIX` of all keys in the external etcd")
	f.StringVar(&x.CAFile, "state-ca-file", "", "PEM `FILE` with the CA certificates for the external etcd (default those of the system)")
	f.StringVar(&x.CertFile, "state-cert-file", "", "PEM `FILE` with a client certificate for the external etcd")
	f.StringVar(&x.KeyFile, "state-key-file", "", "PEM `FILE` with the private key of the etcd client certificate")
}

func newRecover() *cobra.Command {
	o := manager.DefaultOptions()
	var output *cli.Output
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Recover from a lost quorum by turning a stopped manager into a group of one",
		Long: `Recover is for a group that has permanently lost its quorum. Stop the surviving manager, run this on its
data directory, and start it again. It becomes the only member and uses its own copy of the control
state. Changes that had not reached this copy are lost.

Nodes reconnect automatically. Former members stop when they contact the recovered manager. To add them
again, move their "state" directory away and start them with --join.`,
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
	cmd.Flags().StringVar(&o.DataDir, "data-dir", o.DataDir, "the manager's data directory (`DIR`)")
	stateFlags(cmd.Flags(), &o.State)
	return cmd
}
