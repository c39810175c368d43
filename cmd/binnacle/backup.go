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
	"github.com/binnacle-project/binnacle/state"
)

func newBackup(conn *connection) *cobra.Command {
	var includeKey bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save a backup of the cluster while the manager runs",
		Long: `Backup saves nodes, tokens, revisions, rollouts, the license and events, but no telemetry. It verifies
the backup before it replaces FILE. The contents are secret, so the file has mode 0600.
If FILE is -, the backup goes to standard output, and is complete only if the exit code is 0.

A restore also needs the cluster key. --include-key adds it, with the license issuer's key and the
page's certificate authority. The manager encrypts these keys to its --backup-recipient.
binnacle-manager restore reads the backup.`,
		Example: `  binnacle backup --include-key binnacle.backup
  binnacle backup --include-key - | gzip > binnacle.backup.gz`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			if args[0] == "-" {
				if f, ok := cmd.OutOrStdout().(*os.File); ok && term.IsTerminal(int(f.Fd())) {
					return usageError{errors.New("standard output is a terminal: redirect it, or name a file")}
				}
				saved, err := copyBackup(cmd.Context(), client, includeKey, cmd.OutOrStdout())
				if err == nil {
					printf(cmd.ErrOrStderr(), "%s\n", saved)
				}
				return err
			}
			next := args[0] + ".part"
			f, err := os.OpenFile(next, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
			if err != nil {
				return usageError{err}
			}
			defer os.Remove(next)
			defer f.Close()
			saved, err := copyBackup(cmd.Context(), client, includeKey, f)
			if err != nil {
				return err
			}
			if err := errors.Join(f.Sync(), f.Close()); err != nil {
				return err
			}
			if err := os.Rename(next, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, result{"file": args[0], "entries": saved.Keys, "bytes": saved.size, "epoch": saved.Epoch, "includes_key": includeKey}, "%s: %s\n", args[0], saved)
		},
	}
	cmd.Flags().BoolVar(&includeKey, "include-key", false, "include the cluster key, encrypted to the manager's --backup-recipient")
	return cmd
}

// copyBackup downloads a backup to w, verifies it on the way, and describes it.
func copyBackup(ctx context.Context, client *api.Client, includeKey bool, w io.Writer) (savedBackup, error) {
	download := client.Backup
	if includeKey {
		download = client.BackupWithKey
	}
	var info state.SnapshotInfo
	verified := make(chan error, 1)
	r, verifier := io.Pipe()
	go func() {
		keys, snapshot, err := backupfile.Split(r)
		if err == nil {
			info, err = state.ReadSnapshot(snapshot, func(state.KV) error { return nil })
		}
		if err != nil {
			err = fmt.Errorf("the backup is damaged: %w", err)
		} else if includeKey && keys == nil {
			err = errors.New("the backup lacks the cluster key: --include-key needs a manager of version 0.2.0 or later")
		}
		_, _ = io.Copy(io.Discard, r) // lets the download end
		verified <- err
	}()
	size, err := download(ctx, io.MultiWriter(w, verifier))
	verifier.Close()
	if err := cmp.Or(err, <-verified); err != nil {
		return savedBackup{}, err
	}
	return savedBackup{info, size, includeKey}, nil
}

type savedBackup struct {
	state.SnapshotInfo
	size    int64
	withKey bool
}

func (b savedBackup) String() string {
	text := fmt.Sprintf("%d entries, %d bytes, epoch %d", b.Keys, b.size, b.Epoch)
	if b.withKey {
		text += ", with the cluster key"
	}
	return text
}
