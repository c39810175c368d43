package gossip

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// peerTTL is how long a silent peer is remembered. It covers a long weekend.
	peerTTL = 7 * 24 * time.Hour
	// maxPeers limits the saved peers. The least recently seen are dropped first.
	maxPeers = 10_000
	// savePeersEvery is the minimum time between writes. The file is only a hint, so
	// a crash may lose recent changes.
	savePeersEvery = 30 * time.Second
	// maxPeersFile limits the size of a peers file. A peer takes about 100 bytes.
	maxPeersFile = 4 << 20
)

// peer is one remembered member.
type peer struct {
	ID   binnacle.NodeID `json:"id"`
	Addr netip.AddrPort  `json:"addr"`
	Seen time.Time       `json:"seen"`
}

// peerBook stores members' addresses across restarts.
type peerBook struct {
	path string // empty: not kept
	log  *slog.Logger

	mu    sync.Mutex // guards what follows
	peers map[binnacle.NodeID]peer
	dirty bool
	saved time.Time
}

type peersFile struct {
	Peers []peer `json:"peers"`
}

// openPeerBook reads the file at path. It starts empty if the file is missing or
// damaged.
func openPeerBook(path string, log *slog.Logger) *peerBook {
	b := &peerBook{path: path, log: log, peers: make(map[binnacle.NodeID]peer)}
	if path == "" {
		return b
	}
	content, err := os.ReadFile(path)
	if err == nil {
		var peers []peer
		if peers, err = parsePeers(content, time.Now()); err == nil {
			for _, p := range peers {
				b.peers[p.ID] = p
			}
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("could not read the saved gossip peers; using the seeds", "file", path, "err", err)
	}
	return b
}

func parsePeers(b []byte, now time.Time) ([]peer, error) {
	if len(b) > maxPeersFile {
		return nil, errors.New("the file is too long for a peers file")
	}
	var f peersFile
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, err
	}
	f.Peers = slices.DeleteFunc(f.Peers, func(p peer) bool {
		return p.ID == "" || len(p.ID) > pki.MaxMemberID || !p.Addr.IsValid() || p.Addr.Port() == 0 || now.Sub(p.Seen) > peerTTL
	})
	return f.Peers[:min(len(f.Peers), maxPeers)], nil
}

func (b *peerBook) seen(id binnacle.NodeID, addr netip.AddrPort, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peers[id] = peer{id, addr, at}
	b.dirty = true
}

// refresh refreshes the last-seen time of a live peer, at most once an hour.
func (b *peerBook) refresh(id binnacle.NodeID, addr netip.AddrPort, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.peers[id]; p.Addr != addr || at.Sub(p.Seen) > time.Hour {
		b.peers[id] = peer{id, addr, at}
		b.dirty = true
	}
}

// remove removes a member that left cleanly. It will rejoin by itself.
func (b *peerBook) remove(id binnacle.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.peers[id]; ok {
		delete(b.peers, id)
		b.dirty = true
	}
}

// list returns all peers, the newest first.
func (b *peerBook) list() []peer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.listLocked()
}

func (b *peerBook) listLocked() []peer {
	return slices.SortedFunc(maps.Values(b.peers), func(x, y peer) int {
		if c := y.Seen.Compare(x.Seen); c != 0 {
			return c
		}
		return strings.Compare(string(x.ID), string(y.ID))
	})
}

func (b *peerBook) saveIfDue(now time.Time) {
	b.mu.Lock()
	due := b.dirty && now.Sub(b.saved) >= savePeersEvery
	b.mu.Unlock()
	if !due {
		return
	}
	if err := b.save(); err != nil {
		b.log.Warn("could not save the gossip peers", "file", b.path, "err", err)
	}
}

// save writes the file, if there is one and something changed.
func (b *peerBook) save() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.path == "" || !b.dirty {
		return nil
	}
	b.saved = time.Now()
	peers := b.listLocked()
	content, err := json.Marshal(peersFile{peers[:min(len(peers), maxPeers)]})
	if err == nil {
		err = atomicfile.Write(b.path, content, 0o600)
	}
	b.dirty = err != nil
	return err
}
