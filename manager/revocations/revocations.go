// Package revocations keeps a list of who is in and who was shut out, apart from
// the control state: which tokens are good, and which nodes are barred. A control
// state that is restored from a backup is older than that list, and would let back
// in whoever was shut out since.
//
// The list is one small file in the manager's data directory, and a copy of it is in
// each regular backup. It names tokens and holds no secret. The manager opens it
// before anything reads tokens, nodes or sessions.
package revocations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/membership"
)

// Folder is where the list is kept, below the data directory.
const Folder = "revocations"

const file = "list.json"

// tokenPrefixes are where control state keeps tokens.
var tokenPrefixes = []string{access.PrefixTokens, membership.PrefixTokens}

// list is the file.
type list struct {
	// Time is when the list was made. Cluster is whose it is.
	Time    time.Time          `json:"time"`
	Cluster binnacle.ClusterID `json:"cluster"`
	// Tokens are the keys of all tokens that there were. An older one that is not
	// among them was revoked.
	Tokens []string `json:"tokens"`
	// Nodes are the barred ones.
	Nodes []membership.Record `json:"nodes"`
}

// Options say where the list is and what it is about.
type Options struct {
	Store   *state.Store
	DataDir string
	Cluster binnacle.ClusterID
	Log     *slog.Logger
}

// Keeper keeps the list.
type Keeper struct {
	o      Options
	path   string
	told   string
	tokens map[string]bool
	nodes  map[binnacle.NodeID]membership.Record
}

// Open returns the keeper of the list. Run keeps it current.
func Open(o Options) *Keeper {
	return &Keeper{o: o, path: filepath.Join(o.DataDir, Folder, file)}
}

// ShutOut revokes again what the list says was revoked, in a control state that was
// just restored, and ends all sessions. Nothing else may have read it yet. backup is
// when the backup was made, as far as that is known.
func (k *Keeper) ShutOut(ctx context.Context, backup time.Time) error {
	if err := k.deleteIf(ctx, access.PrefixSessions, func(state.KV) bool { return true }); err != nil {
		return fmt.Errorf("end the sessions of the backup: %w", err)
	}
	l, err := k.read()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) { // the manager starts all the same: its nodes wait for it
			k.o.Log.Error("the list of revocations cannot be read", "err", err)
		}
		since := "the backup"
		if !backup.IsZero() {
			since = backup.UTC().Format(time.RFC3339)
		}
		k.told = "All sessions ended. Tokens and nodes revoked since " + since + " are valid again: revoke them once more"
		return nil
	}
	tokens := 0
	for _, prefix := range tokenPrefixes {
		if err := k.deleteIf(ctx, prefix, func(kv state.KV) bool {
			var t struct {
				Created time.Time `json:"created"`
			}
			gone := json.Unmarshal(kv.Value, &t) == nil && t.Created.Before(l.Time) && !slices.Contains(l.Tokens, kv.Key)
			if gone {
				tokens++
			}
			return gone
		}); err != nil {
			return fmt.Errorf("revoke tokens again: %w", err)
		}
	}
	nodes, err := membership.RevokeAgain(ctx, k.o.Store, l.Nodes)
	if err != nil {
		return err
	}
	k.told = fmt.Sprintf("All sessions ended. The copy of the revocations is from %s: repeat any later ones. Revocations made since the backup were reapplied: tokens: %d, nodes: %d", l.Time.Format(time.RFC3339), tokens, nodes)
	return nil
}

// Told says what ShutOut did and what it leaves open; it is empty where that was not
// called.
func (k *Keeper) Told() string { return k.told }

func (k *Keeper) deleteIf(ctx context.Context, prefix string, gone func(state.KV) bool) error {
	kvs, err := k.o.Store.List(ctx, prefix)
	if err != nil {
		return err
	}
	for _, kv := range kvs {
		if gone(kv) {
			if err := k.o.Store.Delete(ctx, kv.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// read returns the list. One of another cluster is none.
func (k *Keeper) read() (list, error) {
	var l list
	b, err := os.ReadFile(k.path)
	if err != nil {
		return l, err
	}
	if err := json.Unmarshal(b, &l); err != nil {
		return l, fmt.Errorf("%s is damaged: %w", k.path, err)
	}
	if l.Cluster != k.o.Cluster {
		return l, fmt.Errorf("%s belongs to the cluster %s: %w", k.path, l.Cluster, fs.ErrNotExist)
	}
	return l, nil
}

// Run follows the control state until ctx ends. That the file cannot be written is
// logged, and tried again with the next change.
func (k *Keeper) Run(ctx context.Context) error {
	changes := make(chan []state.Change)
	var readers sync.WaitGroup
	defer readers.Wait()
	for _, prefix := range append([]string{membership.PrefixNodes}, tokenPrefixes...) {
		watch := k.o.Store.Watch(ctx, prefix)
		readers.Go(func() {
			for batch := range watch {
				select {
				case changes <- batch:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	if err := k.load(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	k.write()
	for {
		select {
		case <-ctx.Done():
			// The last changes may not have come.
			if !k.o.Store.HasQuorum() {
				return nil
			}
			if err := k.load(context.WithoutCancel(ctx)); err != nil {
				return err
			}
			k.write()
			return nil
		case batch := <-changes:
			if k.follow(ctx, batch) {
				k.write()
			}
		}
	}
}

// load reads all of the control state that the list is about.
func (k *Keeper) load(ctx context.Context) error {
	k.tokens, k.nodes = map[string]bool{}, map[binnacle.NodeID]membership.Record{}
	for _, prefix := range tokenPrefixes {
		kvs, err := k.o.Store.List(ctx, prefix)
		if err != nil {
			return fmt.Errorf("list tokens: %w", err)
		}
		for _, kv := range kvs {
			k.tokens[kv.Key] = true
		}
	}
	records, err := state.ListJSON[membership.Record](ctx, k.o.Store, membership.PrefixNodes)
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	for _, r := range records {
		if !r.Revoked.IsZero() {
			k.nodes[r.ID] = r
		}
	}
	return nil
}

// follow takes changes in, and reports whether the list is another one now.
func (k *Keeper) follow(ctx context.Context, batch []state.Change) (changed bool) {
	for _, c := range batch {
		var r membership.Record
		switch {
		case c.Resync:
			if err := k.load(ctx); err != nil {
				k.o.Log.Warn("could not read the revoked tokens and nodes", "err", err)
			}
			changed = true
		case !strings.HasPrefix(c.Key, membership.PrefixNodes):
			changed = changed || k.tokens[c.Key] == c.Deleted
			if c.Deleted {
				delete(k.tokens, c.Key)
			} else {
				k.tokens[c.Key] = true
			}
		case !c.Deleted && json.Unmarshal(c.Value, &r) == nil && !r.Revoked.IsZero():
			k.nodes[r.ID] = r
			changed = true
		}
	}
	return changed
}

func (k *Keeper) write() {
	l := list{Time: time.Now().UTC(), Cluster: k.o.Cluster, Tokens: slices.Sorted(maps.Keys(k.tokens))}
	for _, id := range slices.Sorted(maps.Keys(k.nodes)) {
		l.Nodes = append(l.Nodes, k.nodes[id])
	}
	b, err := json.MarshalIndent(l, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(k.path), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(k.path, append(b, '\n'), 0o600)
	}
	if err != nil {
		k.o.Log.Error("could not save the list of revocations; a restore would lose the newest ones", "err", err)
	}
}
