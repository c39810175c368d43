package peering

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// keyOwner names the cluster whose key was last used with this state. Unlike keyCluster, it
// never prevents a start.
const keyOwner = "managers/owner"

// Origin is what a snapshot says about the managers that wrote it.
type Origin struct {
	// Cluster is empty in most snapshots of versions before 0.2.0.
	Cluster binnacle.ClusterID
	// Addrs are the node ports of the members.
	Addrs []string
	// Key is the fingerprint of the newest cluster key. It is empty before the first rotation.
	Key string
}

// Add takes note of one entry of the snapshot.
func (o *Origin) Add(kv state.KV) {
	var m member
	var r rotation
	switch {
	case kv.Key == keyCluster, kv.Key == keyOwner:
		o.Cluster = binnacle.ClusterID(kv.Value)
	case kv.Key == keyRotation && json.Unmarshal(kv.Value, &r) == nil:
		o.Key = r.New
	case strings.HasPrefix(kv.Key, prefixMembers) && json.Unmarshal(kv.Value, &m) == nil:
		o.Addrs = append(o.Addrs, m.Addr)
	}
}

// noteOwner stores the cluster's id, so that a restore can tell whether it has the right key.
func (ro *roster) noteOwner(ctx context.Context) error {
	ours := string(ro.o.Authority.Cluster())
	kv, err := ro.store.Get(ctx, keyOwner)
	if errors.Is(err, state.ErrNotFound) || err == nil && string(kv.Value) != ours {
		_, err = ro.store.Unfenced().Put(ctx, keyOwner, []byte(ours))
	}
	if errors.Is(err, state.ErrReadOnly) {
		return nil // a manager with a full disk still starts
	}
	return err
}

// rememberPeers lists the addresses of the other members in memberFile. A backup may be
// older than the group, or than its addresses.
func (ro *roster) rememberPeers() error {
	path, list := filepath.Join(ro.o.DataDir, memberFile), ro.peerList()
	if have, err := os.ReadFile(path); err != nil || bytes.Equal(have, list) {
		return nil // rememberMembership creates the file
	}
	return atomicfile.Write(path, list, 0o600)
}

func (ro *roster) peerList() (list []byte) {
	for _, p := range ro.Peers() {
		list = fmt.Appendln(list, p.Addr)
	}
	return list
}

// FindQuorum returns the address of a manager of a's cluster that has a quorum, or "". It asks
// at addrs, and at the members that dataDir last knew. It fails if a manager of the cluster has
// another key, because that manager cannot be asked.
func FindQuorum(ctx context.Context, a *pki.Authority, dataDir string, addrs []string) (string, error) {
	known, _ := os.ReadFile(filepath.Join(dataDir, memberFile)) // only a former member has it
	addrs = append(strings.Fields(string(known)), addrs...)
	pem, err := a.IssuePeer(newID())
	if err != nil {
		return "", fmt.Errorf("issue a certificate to ask the other managers: %w", err)
	}
	cert, err := tls.X509KeyPair(pem, pem)
	if err != nil {
		return "", err
	}
	client := clientOver(newPeerConns(a, cert))
	defer client.CloseIdleConnections()
	beats, errs := heartbeatsAt(ctx, client, addrs)
	if i := slices.IndexFunc(beats, func(h heartbeat) bool { return h.Quorum }); i >= 0 {
		return addrs[i], nil
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, pki.ErrOtherKey) }); i >= 0 {
		return "", fmt.Errorf("the manager at %s is running with another cluster key, so this key has probably been ended by a rotation, and nodes would refuse it: "+
			"join that manager with an empty data directory, or use a later backup. To restore anyway, add --force", addrs[i])
	}
	return "", ctx.Err()
}

// heartbeatsAt asks at all addrs at once. The heartbeat of an address that does not respond is zero.
func heartbeatsAt(ctx context.Context, client *http.Client, addrs []string) ([]heartbeat, []error) {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	beats, errs := make([]heartbeat, len(addrs)), make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { errs[i] = call(ctx, client, http.MethodGet, addr, pathHeartbeat, nil, &beats[i]) })
	}
	wg.Wait()
	return beats, errs
}
