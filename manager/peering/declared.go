package peering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
)

const (
	// surplusFor is how long a member must be surplus before it is removed.
	surplusFor = 10 * time.Second
	// currentFor is how long after its last quorum a copy of the state may become a group of
	// one without an operator. It allows for the restart that brings the new list.
	currentFor = 10 * time.Minute
	// standingEvery is how often silent members are asked whether this one still belongs.
	standingEvery = 5 * time.Second
	// stampEvery is how often quorumFile is written.
	stampEvery = 30 * time.Second

	// quorumFile was last modified when this manager had a quorum.
	quorumFile = "state/quorum"
	// removedFolder keeps the state and the keys of this manager's last membership.
	removedFolder = "removed"
	// recoveredFile holds the label of the last RecoverOnce.
	recoveredFile = "recovered"
)

var (
	// ErrNoMember says that this manager was removed from its group, or that the group was
	// replaced. After SetAside it can join again.
	ErrNoMember = errors.New("this manager is not a member")
	// ErrShrunk says that the declared members cannot reach a quorum, because the others
	// have left. This manager is the first of them, and is to run Recover.
	ErrShrunk = errors.New("the quorum was lost when the members that are no longer declared left")
)

// noMemberError is an ErrNoMember with advice for a person.
type noMemberError string

func (e noMemberError) Error() string      { return string(e) }
func (noMemberError) Is(target error) bool { return target == ErrNoMember }

// declaration makes the group follow Join.Members. Only step uses its own fields.
type declaration struct {
	*roster
	election  *election
	registrar *registrar

	atStart []member             // the members when this run began
	since   map[string]time.Time // by id: since when a member has been surplus
	stamped time.Time
}

// repeatAsMember is repeat, but returns ErrShrunk and ErrNoMember, with which this manager
// cannot go on.
func (d *declaration) repeatAsMember(ctx context.Context, every time.Duration, what string, step func(context.Context) error) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	d.repeat(ctx, every, what, func(ctx context.Context) error {
		err := step(ctx)
		if errors.Is(err, ErrShrunk) || errors.Is(err, ErrNoMember) {
			end(err)
		}
		return err
	})
	return context.Cause(ctx)
}

// step removes a surplus member, after moving the lead if the leader is one.
func (d *declaration) step(ctx context.Context) error {
	all := d.view()
	var due []view
	since := make(map[string]time.Time)
	for _, v := range surplus(all) {
		if since[v.ID] = d.since[v.ID]; since[v.ID].IsZero() {
			since[v.ID] = time.Now()
		}
		if time.Since(since[v.ID]) >= surplusFor {
			due = append(due, v)
		}
	}
	d.since = since

	if !d.store.HasQuorum() {
		if d.raft != nil && d.o.Addr == d.o.Join.Members[0] && shrunk(all, due, d.atStart, d.o.Join.Members) {
			return d.checkCurrent()
		}
		return nil
	}
	if time.Since(d.stamped) > stampEvery && d.HasPeers() {
		d.stamped = time.Now()
		if err := atomicfile.Write(filepath.Join(d.o.DataDir, quorumFile), nil, 0o600); err != nil {
			return err
		}
	}
	if len(due) == 0 || !d.store.Leads() {
		return nil
	}
	if !slices.ContainsFunc(due, func(v view) bool { return v.ID == d.id.ID }) {
		return d.registrar.Remove(ctx, due[0].ID, "manager")
	}
	for _, v := range candidates(all) {
		if _, leaves := since[v.ID]; !leaves {
			return d.election.MoveLead(ctx, v.ID)
		}
	}
	return errors.New("this manager is the leader and is not in --members, but no declared member can lead")
}

// surplus returns the members that no answering manager declares, the silent ones first. While
// the lists differ, as in a rolling restart, the longest counts. A manager that runs without a
// list is never surplus.
func surplus(all []view) (out []view) {
	for _, v := range all {
		declared := slices.ContainsFunc(all, func(by view) bool { return by.answers && slices.Contains(by.beat.Members, v.Addr) })
		switch {
		case declared:
		case !v.answers:
			out = slices.Insert(out, 0, v)
		case len(v.beat.Members) > 0:
			out = append(out, v)
		}
	}
	return out
}

// shrunk reports whether the group has lost its quorum for good, because the surplus members
// have left before they were removed. That is not so if the list names a new address, as after
// a move, or if a surplus member has joined since this manager read its list.
func shrunk(all, surplus []view, atStart []member, declared []string) bool {
	for _, addr := range declared {
		if !slices.ContainsFunc(all, func(v view) bool { return v.Addr == addr }) {
			return false
		}
	}
	q := quorumOf(all)
	left := q.voters
	for _, v := range surplus {
		if v.answers || !slices.ContainsFunc(atStart, func(m member) bool { return m.ID == v.ID }) {
			return false
		}
		if v.voter {
			left--
		}
	}
	return left < q.needed()
}

// checkCurrent returns ErrShrunk if this manager's copy of the state is recent enough to go on with.
func (d *declaration) checkCurrent() error {
	if info, err := os.Stat(filepath.Join(d.o.DataDir, quorumFile)); err != nil || time.Since(info.ModTime()) > currentFor {
		return fmt.Errorf("the declared members have no quorum, and this manager has had none for over %v, so it may lack changes: "+
			"declare and start the other members again, or accept the loss with --recover-once", currentFor)
	}
	return ErrShrunk
}

// checkStanding asks the declared members that do not answer as members whether this manager
// still is one. It works even if the cluster key was replaced while this manager was away.
func (d *declaration) checkStanding(ctx context.Context) error {
	if len(d.o.Join.Members) == 0 || d.secretTLS == nil || !d.HasPeers() {
		return nil
	}
	client := newClient(d.secretTLS)
	defer client.CloseIdleConnections()
	standings := make([]standing, len(d.o.Join.Addrs))
	var wg sync.WaitGroup
	for i, addr := range d.o.Join.Addrs {
		if !slices.ContainsFunc(d.Peers(), func(p Peer) bool { return p.Addr == addr && d.Reachable(p.ID) }) {
			wg.Go(func() { standings[i], _ = askStanding(ctx, client, addr, d.id.ID) })
		}
	}
	wg.Wait()
	for i, addr := range d.o.Join.Addrs {
		switch s := standings[i]; {
		case s.Cluster == "": // it is silent or empty
		case s.Cluster != d.o.Authority.Cluster():
			if addr == d.o.Join.Members[0] && d.local.Load() == nil {
				return fmt.Errorf("the first of --members, %s, belongs to cluster %s, but this manager belongs to %s: empty the data directories of the cluster that you do not want",
					addr, s.Cluster, d.o.Authority.Cluster())
			}
		case s.Removed:
			return d.errNoMember("was removed from its group")
		case s.Key != "" && s.Epoch == d.store.Epoch() && !d.o.Authority.Knows(s.Key):
			return d.errNoMember("has missed a rotation of the cluster key")
		case s.Epoch > d.store.Epoch():
			return d.errNoMember("belongs to a group that was replaced by a recovery at " + addr)
		}
	}
	return nil
}

// SetAside moves the control state and the cluster key of a stopped former member into the folder
// that it returns, so that the manager can join again. What that folder held is deleted.
func SetAside(dataDir string) (string, error) {
	aside := filepath.Join(dataDir, removedFolder)
	err := os.RemoveAll(aside)
	if err == nil {
		err = os.Mkdir(aside, 0o700)
	}
	for _, name := range []string{stateFolder, caFolder} {
		if err == nil {
			err = atomicfile.Rename(filepath.Join(dataDir, name), filepath.Join(aside, name))
		}
	}
	return aside, err
}

// RecoverOnce runs Recover unless it has been called with this label before. It does nothing to
// a manager that is no member of a group, or whose group has a quorum.
func RecoverOnce(ctx context.Context, dataDir, label string, external etcd.External, log *slog.Logger) error {
	path := filepath.Join(dataDir, recoveredFile)
	if done, err := os.ReadFile(path); string(done) == label {
		return nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if IsMember(dataDir) && HasState(dataDir) {
		switch kept, err := Recover(ctx, dataDir, external, log); {
		case errors.Is(err, errHasQuorum):
			log.Warn("--recover-once was skipped", "err", err)
		case err != nil:
			return err
		default:
			log.Warn("recovered as a group of one; the last changes before the failure may be missing", "label", label, "old_state", kept)
		}
	}
	return atomicfile.Write(path, []byte(label), 0o600)
}
