package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/tardir"
)

func newBackup(conn *connection) *cobra.Command {
	var o api.BackupOptions
	var uncompressed bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save a backup of the cluster while the manager runs",
		Long: `Backup saves nodes, tokens, revisions, rollouts, the license, events, usage and budgets. It verifies
the backup before it replaces FILE. It has secrets and the names of consumers, so the file has mode 0600.
If FILE is -, the backup goes to standard output, and is complete only if the exit code is 0.

A restore also needs the cluster key. --include-key adds it, with the license issuer's key and the
page's certificate authority. The manager encrypts these keys to its --backup-recipient.
Only --include-traffic keeps the availability of past months. binnacle-manager restore reads the backup.`,
		Example: `  binnacle backup --include-key --include-traffic binnacle.backup
  binnacle backup --include-key --without-usage - > secret.backup`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			o.Compressed = !uncompressed
			if args[0] == "-" {
				if f, ok := cmd.OutOrStdout().(*os.File); ok && term.IsTerminal(int(f.Fd())) {
					return usageError{errors.New("standard output is a terminal: redirect it, or name a file")}
				}
				saved, err := copyBackup(cmd.Context(), client, o, cmd.OutOrStdout(), cmd.ErrOrStderr())
				if err == nil {
					printf(cmd.ErrOrStderr(), "%s\n", saved)
				}
				return err
			}
			next := args[0] + ".part"
			f, err := os.OpenFile(next, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
			if err != nil {
				return usageError{fmt.Errorf("%w; `binnacle backup -` needs no file, and writes to standard output", fileowner.ExplainToPerson(err))}
			}
			defer os.Remove(next)
			defer f.Close()
			saved, err := copyBackup(cmd.Context(), client, o, f, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if err := errors.Join(f.Sync(), f.Close()); err != nil {
				return err
			}
			if err := os.Rename(next, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, result{
				"file": args[0], "entries": saved.Keys, "bytes": saved.size, "epoch": saved.Epoch,
				"includes_key": o.IncludeKey, "includes_usage": saved.withUsage, "includes_traffic": saved.withTraffic,
			}, "%s: %s\n", args[0], saved)
		},
	}
	cmd.Flags().BoolVar(&o.IncludeKey, "include-key", false, "include the cluster key, encrypted to the manager's --backup-recipient")
	cmd.Flags().BoolVar(&o.IncludeTraffic, "include-traffic", false, "include the history of traffic, which may be large")
	cmd.Flags().BoolVar(&o.WithoutUsage, "without-usage", false, "leave out usage and budgets, so that the backup fits a Kubernetes Secret")
	cmd.Flags().BoolVar(&uncompressed, "uncompressed", false, "do not compress the control state, so that versions up to 0.8 can restore it")
	return cmd
}

// copyBackup downloads a backup to w, verifies it on the way, and describes it.
func copyBackup(ctx context.Context, client *api.Client, o api.BackupOptions, w, stderr io.Writer) (savedBackup, error) {
	var counts map[string]int64
	var info backupfile.Info
	content := stateContent{}
	verified := make(chan error, 1)
	r, verifier := io.Pipe()
	go func() {
		keys, snapshot, err := backupfile.Split(r)
		if err == nil {
			info, err = backupfile.Read(snapshot, content.add, func(archive io.Reader) (err error) {
				counts, err = tardir.Sizes(archive)
				return err
			})
		}
		if err != nil {
			err = fmt.Errorf("the backup is damaged: %w", err)
		} else if o.IncludeKey && keys == nil {
			err = errors.New("the backup lacks the cluster key")
		}
		_, _ = io.Copy(io.Discard, r) // lets the download end
		verified <- err
	}()
	size, err := client.BackupWith(ctx, o, io.MultiWriter(w, verifier))
	verifier.Close()
	if err := cmp.Or(err, <-verified); err != nil {
		return savedBackup{}, err
	}
	_, withUsage := counts[backupfile.UsageFolder]
	_, withTraffic := counts[backupfile.TrafficFolder]
	if o.IncludeTraffic && !withTraffic {
		return savedBackup{}, errors.New("the backup lacks the history of traffic: the manager stores none, or its log says why")
	}
	if !o.WithoutUsage && !withUsage {
		printf(stderr, "warning: the backup has no usage and no budgets: the manager's log says why\n")
	}
	if !withTraffic { // Whoever includes it expects a large file.
		warnOfSize(stderr, size, info.CountsBytes, content)
	}
	return savedBackup{info.SnapshotInfo, size, o.IncludeKey, withUsage, withTraffic}, nil
}

type savedBackup struct {
	state.SnapshotInfo
	size                            int64
	withKey, withUsage, withTraffic bool
}

func (b savedBackup) String() string {
	text := fmt.Sprintf("%d entries, %d bytes, epoch %d", b.Keys, b.size, b.Epoch)
	if b.withKey {
		text += ", with the cluster key"
	}
	if b.withUsage {
		text += ", with usage and budgets"
	}
	if b.withTraffic {
		text += ", with the history of traffic"
	}
	return text
}
