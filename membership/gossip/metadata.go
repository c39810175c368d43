package gossip

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Metadata is what a member publishes about itself. It travels in every record, so
// it is small; everything else goes through the poll.
//
// Wire layout, big endian:
//
//	version 1 | flags | revision (8) | first bytes of its SHA-256 (8) |
//	address family 4 or 16 | gossip address (4 or 16) | gossip port (2) |
//	length | traffic address | length | membership certificate |
//	signature by the member's key (64)
//
// The signature covers a domain-separation prefix and all preceding bytes. Because
// the gossip address is signed, a holder of the gossip key cannot redirect a member.
type Metadata struct {
	// Address is host:port where the member serves traffic, empty for a
	// manager. At most 100 bytes.
	Address string
	// Revision is the configuration applied, with the first 8 bytes of its
	// SHA-256.
	Revision binnacle.Revision
	Hash     [8]byte
	Serving  bool
	Draining bool
	// Leaving is set in the last record before a clean stop: memberlist does
	// not tell a member that left from one that died.
	Leaving bool

	// udpBlocked is set by the member itself while its UDP fails in either
	// direction.
	udpBlocked bool
}

const (
	metadataVersion = 1
	// maxMetadata stays well below 512 bytes, above which memberlist panics.
	maxMetadata = 400
	maxAddress  = 100

	flagServing  = 1 << 0
	flagDraining = 1 << 1
	flagLeaving  = 1 << 2
	flagUDP      = 1 << 3 // blocked
)

var errMetadata = errors.New("gossip metadata is malformed")

const metadataPurpose = "binnacle gossip v1\n"

// record is decoded and verified metadata.
type record struct {
	id     binnacle.NodeID
	key    ed25519.PublicKey
	gossip netip.AddrPort
	meta   Metadata
}

// manager reports whether the record is a manager's.
func (r record) manager() bool { return strings.HasPrefix(string(r.id), pki.ManagerPrefix) }

// sealMetadata encodes and signs m.
func sealMetadata(m Metadata, gossip netip.AddrPort, id pki.Identity) ([]byte, error) {
	if len(m.Address) > maxAddress {
		return nil, fmt.Errorf("address %q for gossip has %d bytes; at most %d", m.Address, len(m.Address), maxAddress)
	}
	if !gossip.IsValid() || len(id.Cert) > pki.MaxMemberCert {
		return nil, fmt.Errorf("gossip address %v or the membership certificate (%d bytes) is not valid", gossip, len(id.Cert))
	}
	var flags byte
	for bit, set := range map[byte]bool{flagServing: m.Serving, flagDraining: m.Draining, flagLeaving: m.Leaving, flagUDP: m.udpBlocked} {
		if set {
			flags |= bit
		}
	}
	b := make([]byte, 0, maxMetadata)
	b = append(b, metadataVersion, flags)
	b = binary.BigEndian.AppendUint64(b, uint64(m.Revision))
	b = append(b, m.Hash[:]...)
	ip := gossip.Addr().Unmap().AsSlice()
	b = append(b, byte(len(ip)))
	b = append(b, ip...)
	b = binary.BigEndian.AppendUint16(b, gossip.Port())
	b = append(b, byte(len(m.Address)))
	b = append(b, m.Address...)
	b = append(b, byte(len(id.Cert)))
	b = append(b, id.Cert...)
	b = append(b, ed25519.Sign(id.Key, append([]byte(metadataPurpose), b...))...)
	if len(b) > maxMetadata {
		panic(fmt.Sprintf("BUG: gossip metadata of %d bytes; at most %d", len(b), maxMetadata))
	}
	return b, nil
}

// openMetadata decodes and verifies sealed metadata. It keeps no reference to b.
func openMetadata(b []byte, caPub ed25519.PublicKey, cluster binnacle.ClusterID) (record, error) {
	if len(b) > maxMetadata {
		return record{}, fmt.Errorf("%w: %d bytes, at most %d", errMetadata, len(b), maxMetadata)
	}
	b = append([]byte(nil), b...)
	d := decoder{rest: b}
	version, flags := d.byte(), d.byte()
	rev, hash := d.next(8), d.next(8)
	ip := d.next(int(d.byte()))
	port := d.next(2)
	address := d.next(int(d.byte()))
	cert := d.next(int(d.byte()))
	signed := b[:len(b)-len(d.rest)]
	sig := d.next(ed25519.SignatureSize)
	switch {
	case version != metadataVersion && !d.short:
		return record{}, fmt.Errorf("%w: version %d is not known", errMetadata, version)
	case d.short || len(d.rest) > 0 || len(address) > maxAddress || flags >= flagUDP<<1:
		return record{}, fmt.Errorf("%w: %d bytes", errMetadata, len(b))
	}
	addr, ok := netip.AddrFromSlice(ip)
	if !ok || addr.Is4In6() {
		return record{}, fmt.Errorf("%w: an address of %d bytes", errMetadata, len(ip))
	}
	id, key, err := pki.VerifyMembership(caPub, cluster, cert)
	if err != nil {
		return record{}, err
	}
	if !ed25519.Verify(key, append([]byte(metadataPurpose), signed...), sig) {
		return record{}, fmt.Errorf("member %q: its key did not sign this record: %w", id, errMetadata)
	}
	return record{
		id:     id,
		key:    key,
		gossip: netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port)),
		meta: Metadata{
			Address:  string(address),
			Revision: binnacle.Revision(binary.BigEndian.Uint64(rev)),
			Hash:     [8]byte(hash),
			Serving:  flags&flagServing != 0,
			Draining: flags&flagDraining != 0,
			Leaving:  flags&flagLeaving != 0,

			udpBlocked: flags&flagUDP != 0,
		},
	}, nil
}

// decoder reads from a slice. After running short, it returns zeros and remembers
// the failure.
type decoder struct {
	rest  []byte
	short bool
}

func (d *decoder) next(n int) []byte {
	if n > len(d.rest) {
		d.short, d.rest = true, nil
		return make([]byte, n)
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) byte() byte { return d.next(1)[0] }

// verifier caches the verification of metadata by its hash. memberlist checks every
// record of every exchange under its lock, and two signatures take about 100 µs.
type verifier struct {
	cluster binnacle.ClusterID

	mu      sync.Mutex
	keys    []ed25519.PublicKey           // the valid cluster keys
	verdict map[[sha256.Size]byte]verdict // emptied when full
}

type verdict struct {
	rec record
	err error
}

// maxVerdicts limits a verifier to about 8 MiB, which holds all members of the
// largest cluster.
const maxVerdicts = 20_000

func newVerifier(caPub ed25519.PublicKey, cluster binnacle.ClusterID) *verifier {
	return &verifier{keys: []ed25519.PublicKey{caPub}, cluster: cluster, verdict: make(map[[sha256.Size]byte]verdict)}
}

// trust replaces the cluster keys.
func (v *verifier) trust(keys []ed25519.PublicKey) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.EqualFunc(v.keys, keys, func(a, b ed25519.PublicKey) bool { return a.Equal(b) }) {
		v.keys = keys
		clear(v.verdict)
	}
}

func (v *verifier) open(meta []byte) (rec record, err error) {
	sum := sha256.Sum256(meta)
	v.mu.Lock()
	defer v.mu.Unlock()
	if known, ok := v.verdict[sum]; ok {
		return known.rec, known.err
	}
	for _, key := range v.keys {
		if rec, err = openMetadata(meta, key, v.cluster); !errors.Is(err, pki.ErrNotMember) {
			break
		}
	}
	if len(v.verdict) >= maxVerdicts {
		clear(v.verdict)
	}
	v.verdict[sum] = verdict{rec, err}
	return rec, err
}
