package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/tardir"
)

func newBackup(conn *connection) *cobra.Command {
	o := backupRequest{BackupOptions: api.BackupOptions{Compressed: true}}
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save a backup of the cluster while the manager runs",
		Long: `Backup saves nodes, tokens, revisions, rollouts, the license, events, incidents, receivers, objectives, usage, budgets
and the history of traffic. If the manager cannot copy the traffic or the usage, it saves the rest and warns.
It verifies the backup before it replaces FILE. It has secrets and the names of consumers, so the file has mode 0600.
If FILE is -, the backup goes to standard output, and is complete only if the exit code is 0.

Without the cluster key, nodes must enroll again after a restore. --include-key adds it, with the license issuer's
key and the page's certificate authority. The manager encrypts these keys to its --backup-recipient.
binnacle-manager restore reads the backup.`,
		Example: `  binnacle backup binnacle.backup
  binnacle backup --include-key --without-usage - > secret.backup`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("include-traffic") {
				o.IncludeTraffic = !o.WithoutUsage
				o.mayLackTraffic = true
			}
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
			f, err := os.CreateTemp(filepath.Dir(args[0]), filepath.Base(args[0])+".*.part")
			if err != nil {
				return usageError{fmt.Errorf("%w; `binnacle backup -` needs no file, and writes to standard output", fileowner.ExplainToPerson(err))}
			}
			defer os.Remove(f.Name())
			defer f.Close()
			saved, err := copyBackup(cmd.Context(), client, o, f, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if err := errors.Join(f.Sync(), f.Close()); err != nil {
				return err
			}
			if err := os.Rename(f.Name(), args[0]); err != nil {
				return err
			}
			return conn.done(cmd, result{
				"file": args[0], "entries": saved.Keys, "bytes": saved.size, "epoch": saved.Epoch,
				"includes_key": o.IncludeKey, "includes_usage": saved.withUsage, "includes_traffic": saved.withTraffic,
			}, "%s: %s\n", args[0], saved)
		},
	}
	cmd.Flags().BoolVar(&o.IncludeKey, "include-key", false, "include the cluster key, encrypted to the manager's --backup-recipient")
	cmd.Flags().BoolVar(&o.IncludeTraffic, "include-traffic", false, "fail if the history of traffic cannot be included; =false leaves it out")
	cmd.Flags().BoolVar(&o.WithoutUsage, "without-usage", false, "leave out usage, budgets and traffic, so that the backup fits a Kubernetes Secret")
	return cmd
}

// A backupRequest says what to download.
type backupRequest struct {
	api.BackupOptions
	// mayLackTraffic is set unless the user has asked for the traffic by name.
	mayLackTraffic bool
}

// download writes a backup to w. If the manager cannot copy the traffic, it takes one without, and lack says why.
func (o backupRequest) download(ctx context.Context, client *api.Client, w io.Writer) (size int64, lack, err error) {
	size, err = client.BackupWith(ctx, o.BackupOptions, w)
	problem, isProblem := errors.AsType[*api.Problem](err)
	hasFailedToCopy := isProblem && problem.Status >= http.StatusInternalServerError && size == 0
	if !hasFailedToCopy || !o.IncludeTraffic || !o.mayLackTraffic {
		return size, nil, err
	}
	o.IncludeTraffic = false
	size, err = client.BackupWith(ctx, o.BackupOptions, w)
	return size, problem, err
}

// copyBackup downloads a backup to w, verifies it on the way, and describes it. It says what the backup lacks.
func copyBackup(ctx context.Context, client *api.Client, o backupRequest, w, stderr io.Writer) (savedBackup, error) {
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
	size, lack, err := o.download(ctx, client, io.MultiWriter(w, verifier))
	verifier.Close()
	if err := cmp.Or(err, <-verified); err != nil {
		return savedBackup{}, err
	}
	_, withUsage := counts[backupfile.UsageFolder]
	_, withTraffic := counts[backupfile.TrafficFolder]
	lack = cmp.Or(lack, errors.New("the manager stores none, or its log says why"))
	switch {
	case withTraffic:
	case !o.IncludeTraffic:
		printf(stderr, "note: the backup has no history of traffic, so a restore will have no past months\n")
	case o.mayLackTraffic:
		printf(stderr, "warning: the backup lacks the history of traffic, so a restore will have no past months: %v\n", lack)
	default:
		return savedBackup{}, fmt.Errorf("the backup lacks the history of traffic: %w", lack)
	}
	if !o.WithoutUsage && !withUsage {
		printf(stderr, "warning: the backup has no usage and no budgets: the manager's log says why\n")
	}
	if !o.IncludeKey {
		printf(stderr, "%s\n", lacksKeyNote)
	}
	if !o.IncludeTraffic { // Whoever includes it expects a large file.
		warnOfSize(stderr, size, info.CountsBytes, content)
	}
	return savedBackup{info.SnapshotInfo, size, o.IncludeKey, withUsage, withTraffic}, nil
}

const lacksKeyNote = "note: the backup lacks the cluster key, which --include-key adds. A restore needs a copy of the manager's folder ca, " +
	"or else --new-cluster. That keeps the history, and nodes must enroll again."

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
