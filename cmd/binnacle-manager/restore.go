package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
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
In place of a damaged part it takes a whole one from another backup, or exits with 1 and restores nothing.

The restored manager sends no alerts and no heartbeats, so it can run beside the original. That ends when an
admin confirms, or when all services of the backup report to it. After a real loss, add --confirm.

The cluster key must be in the backup or in the "ca" directory of --data-dir. Restore exits with 1 if
the key is missing, or if another manager of the cluster has a quorum. The next start writes a new
admin.token, unless that file is valid or the manager has --credentials-dir.

Nodes keep the revisions that they serve, and return them to the manager. "binnacle status" says where
they differ from the backup. Other changes made after the backup are lost. Nodes that enrolled since
then enroll again with their join token.
Nodes return the revocations of JWTs and API keys. To keep those of tokens and nodes, and the erasures
of consumers, copy your newest "revocations" directory into --data-dir.`,
		Example: `  binnacle-manager restore --confirm --data-dir data --from /mnt/backups
  binnacle-manager restore --data-dir drill --from binnacle.backup --identity-file backup.key`,
		Args:    cobra.NoArgs,
		PreRunE: fillSharedFlags,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if from == "" {
				return errors.New("--from is missing: specify the backup to restore")
			}
			if o.Log, err = newLogger(cmd.ErrOrStderr(), "warn", "text"); err != nil {
				return err
			}
			if from, o.KeysDir, err = backup.Locate(from, o.Log); err != nil {
				return fmt.Errorf("--from: %w", err)
			}
			in := io.NopCloser(cmd.InOrStdin())
			if from != "-" {
				if in, err = os.Open(from); err != nil {
					return fmt.Errorf("--from: %w", err)
				}
			}
			defer in.Close()
			done, err := manager.RestoreBackup(cmd.Context(), in, o)
			if err != nil {
				return err
			}
			return printRestored(cmd, output, done, o)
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
	f.BoolVar(&o.Confirm, "confirm", false, "confirm that the original manager is gone, so that this one sends alerts and heartbeats at once")
	f.BoolVar(&o.SkipDamaged, "skip-damaged", false, "restore the rest of a scheduled backup with damaged parts; lost counts are marked as gaps")
	f.BoolVar(&o.OnlyTraffic, "only-traffic", false, "replace the history of traffic in --data-dir with the backup's, and restore nothing else")
	f.BoolVar(&o.Force, "force", false, "restore even if another manager has a quorum; this dissolves its group")
	stateFlags(f, &o.State)
	return cmd
}

const silentNotice = `The manager will be silent: it sends no alerts and no heartbeats until all services of the backup report to it.
If the original is gone, start it and run "binnacle restore confirm".
`

// setUpAgain lists what depends on the cluster key.
var setUpAgain = []string{
	"nodes: restart each with a new join token, because their requests are not counted until then; stock gateways keep their OTLP tokens",
	"other managers: empty their data directories, and let them join",
	"a license that is bound to the cluster: get one for the new cluster",
	"browsers and clients that trust the certificate of --tls=auto: give them the new one",
}

func printRestored(cmd *cobra.Command, output *cli.Output, done manager.Restored, o manager.RestoreOptions) error {
	result := map[string]any{"taken": done.Snapshot.Taken}
	taken := done.Snapshot.Taken.Local().Format(time.DateTime)
	if o.OnlyTraffic {
		return output.Print(cmd, result, "restored the traffic of the backup of %s: start the manager\n", taken)
	}
	result["entries"] = done.Snapshot.Keys
	result["epoch"] = done.Epoch
	result["silent"] = !o.Confirm
	text := fmt.Sprintf("restored %d entries of %s, epoch %d becomes %d: start the manager\n", done.Snapshot.Keys, taken, done.Snapshot.Epoch, done.Epoch)
	if done.IsNewCluster {
		result["set_up_again"] = setUpAgain
		text += "This is a new cluster. Its start writes a new admin.token. Set these up again, if you have any:\n"
		text += "  - " + strings.Join(setUpAgain, "\n  - ") + "\n"
	}
	if !o.Confirm {
		text += silentNotice
	}
	text += "If the original has paged since the backup, resolve those pages by hand once it is gone: this manager cannot.\n"
	return output.Print(cmd, result, "%s", text)
}
