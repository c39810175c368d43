package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/manager"
	"github.com/binnacle-project/binnacle/manager/backup"
)

func newRestore() *cobra.Command {
	defaults := manager.DefaultOptions()
	o := manager.RestoreOptions{DataDir: defaults.DataDir, State: defaults.State}
	var from string
	var output *cli.Output
	cmd := &cobra.Command{
		Use:   "restore --data-dir DIR --from FILE",
		Short: "Restore the control state, the keys and the counts from a backup",
		Long: `Restore fills --data-dir from a backup. Stop the manager first, and move the old "state" directory away
if there is one. No state, key or count is ever overwritten. Traffic, usage and budgets are marked as
incomplete from the backup until the next start, and warnings say what else the backup lacks.

The cluster key must be in the backup or in the "ca" directory of --data-dir. Restore exits with 1 if
the key is missing, or if another manager of the cluster has a quorum. After a restore with that key, the
next start writes a new admin.token, unless that file is valid or the manager has --credentials-dir.

Nodes keep the revisions that they serve, and return them to the manager. "binnacle status" says where
they differ from the backup. Other changes made after the backup are lost. Nodes that enrolled since
then enroll again with their join token.
Nodes return the revocations of JWTs and API keys. To keep those of tokens and nodes, and the erasures
of consumers, copy your newest "revocations" directory into --data-dir.`,
		Example: `  binnacle-manager restore --data-dir data --from binnacle.backup --identity-file backup.key
  binnacle-manager restore --data-dir data --from /mnt/backups/20261128T175500Z`,
		Args:    cobra.NoArgs,
		PreRunE: fillSharedFlags,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if from == "" {
				return errors.New("--from is missing: specify the backup to restore")
			}
			if from, o.KeysDir, err = backup.Locate(from); err != nil {
				return fmt.Errorf("--from: %w", err)
			}
			in := io.NopCloser(cmd.InOrStdin())
			if from != "-" {
				if in, err = os.Open(from); err != nil {
					return fmt.Errorf("--from: %w", err)
				}
			}
			defer in.Close()
			if o.Log, err = newLogger(cmd.ErrOrStderr(), "warn", "text"); err != nil {
				return err
			}
			done, err := manager.RestoreBackup(cmd.Context(), in, o)
			if err != nil {
				return err
			}
			return output.Print(cmd, map[string]any{"entries": done.Snapshot.Keys, "taken": done.Snapshot.Taken, "epoch": done.Epoch},
				"restored %d entries of %s, epoch %d becomes %d: start the manager\n",
				done.Snapshot.Keys, done.Snapshot.Taken.Local().Format(time.DateTime), done.Snapshot.Epoch, done.Epoch)
		},
	}
	output = cli.AddOutput(cmd)
	f := cmd.Flags()
	f.String("config", "", sharedConfigUsage)
	f.StringVar(&o.DataDir, "data-dir", o.DataDir, "the manager's data directory (`DIR`)")
	f.StringVar(&from, "from", "", "the backup: a `FILE`, - for standard input, a scheduled backup, or the folder of those for the newest")
	f.StringVar(&o.IdentityFile, "identity-file", "", "`FILE` with the age identity that decrypts the cluster key in the backup")
	f.StringSliceVar(&o.Join, "join", nil, "also check for a working group at the node port `HOST[:PORT]`; repeatable")
	f.BoolVar(&o.NewCluster, "new-cluster", false, "restore without the backup's cluster key; every node must enroll again")
	f.BoolVar(&o.Force, "force", false, "restore even if another manager has a quorum; this dissolves its group")
	stateFlags(f, &o.State)
	return cmd
}
