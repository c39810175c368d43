package agent

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// savedIdentity is the result of an enrollment, as stored on disk.
type savedIdentity struct {
	NodeID         binnacle.NodeID    `json:"node_id"`
	Cluster        binnacle.ClusterID `json:"cluster"`
	Name           string             `json:"name"`
	Group          binnacle.Group     `json:"group"`
	Certificate    string             `json:"certificate"`
	CA             string             `json:"ca"`
	MembershipCert string             `json:"membership_cert"`
	GossipLabel    string             `json:"gossip_label"`
	Enrolled       time.Time          `json:"enrolled"`
	// FormerKeys are the cluster keys before that of CA, newest first. OldMembershipCert is
	// signed by the first of them.
	FormerKeys        []ed25519.PublicKey `json:"former_keys,omitempty"`
	OldMembershipCert string              `json:"old_membership_cert,omitempty"`
}

// identity is a member's id, key and certificates. It is immutable: a renewal replaces
// it.
type identity struct {
	savedIdentity
	key           ed25519.PrivateKey
	cert          tls.Certificate
	clusterKey    ed25519.PublicKey
	fingerprint   string // of clusterKey
	membership    []byte
	oldMembership []byte
	tls           *tls.Config
}

// newIdentity parses s and checks that its parts match each other and the key.
func newIdentity(s savedIdentity, key ed25519.PrivateKey) (*identity, error) {
	if err := checkNodeID(s.NodeID); err != nil {
		return nil, err
	}
	id := &identity{savedIdentity: s, key: key}
	var err error
	if id.cert, err = pki.NodeCertificate([]byte(s.Certificate), key); err != nil {
		return nil, err
	}
	var cluster binnacle.ClusterID
	if id.clusterKey, cluster, err = pki.CAPublicKey([]byte(s.CA)); err != nil {
		return nil, err
	}
	id.fingerprint = pki.KeyFingerprint(id.clusterKey)
	if err := id.parseOldKeys(); err != nil {
		return nil, err
	}
	if cluster != s.Cluster {
		return nil, fmt.Errorf("the response names cluster %s, but its certificate belongs to %s", s.Cluster, cluster)
	}
	if id.tls, err = pki.NodeTLS(id.cert, []byte(s.CA)); err != nil {
		return nil, err
	}
	if s.MembershipCert != "" {
		if id.membership, err = base64.StdEncoding.DecodeString(s.MembershipCert); err != nil {
			return nil, fmt.Errorf("membership certificate: %w", err)
		}
	}
	return id, nil
}

// checkNodeID checks that an id is safe to use in paths and labels.
func checkNodeID(id binnacle.NodeID) error { return binnacle.CheckName("node id", string(id)) }

func (id *identity) keyFingerprint() string {
	return pki.KeyFingerprint(id.key.Public().(ed25519.PublicKey))
}

// renewed returns a copy of id with the renewed certificates.
func (id *identity) renewed(r api.RenewResponse) (*identity, error) {
	s := id.savedIdentity
	s.Certificate = r.Certificate
	if r.CA != "" {
		s.CA = r.CA
	}
	if r.MembershipCert != "" {
		s.MembershipCert = r.MembershipCert
	}
	s, err := withOldKeys(s, r.OldKey, id)
	if err != nil {
		return nil, err
	}
	return newIdentity(s, id.key)
}

// loadKey returns the node's key, and creates it at the first start. It has its own
// file, so that a node that loses its identity file gets the same id back.
func (s *stateDir) loadKey() (ed25519.PrivateKey, error) {
	b, err := s.Load(fileKey)
	if err == nil {
		key, err := pki.ParseKeyPEM(b)
		if err != nil {
			return nil, fmt.Errorf("the node's key %s: %w; remove the file to enroll as a new node", s.path(fileKey), err)
		}
		return key, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := pki.NewNodeKey()
	if err != nil {
		return nil, err
	}
	pem, err := pki.KeyPEM(key)
	if err != nil {
		return nil, err
	}
	return key, s.saveTwice(fileKey, pem)
}

// loadIdentity returns the stored identity, or nil if it is missing or unusable.
func (s *stateDir) loadIdentity(key ed25519.PrivateKey) (*identity, error) {
	var saved savedIdentity
	if err := s.loadJSON(fileIdentity, &saved); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return nil, err
	}
	id, err := newIdentity(saved, key)
	if err != nil {
		s.log.Warn("the stored identity is unusable; enrolling again", "err", err)
		return nil, nil
	}
	return id, nil
}

func (s *stateDir) saveIdentity(id *identity) error {
	if err := s.saveJSON(fileIdentity, id.savedIdentity); err != nil {
		return err
	}
	return s.saveJSON(fileIdentity, id.savedIdentity) // twice, see saveTwice
}

// transport returns an HTTP/1.1 transport. Polls, reports and exports use separate
// connections, so none blocks another.
func transport(tc *tls.Config) *http.Transport {
	return &http.Transport{
		TLSClientConfig:        tc,
		DialContext:            dialer.DialContext,
		TLSHandshakeTimeout:    10 * time.Second,
		MaxIdleConnsPerHost:    4,
		IdleConnTimeout:        2 * time.Minute,
		ExpectContinueTimeout:  time.Second,
		MaxResponseHeaderBytes: 64 << 10,
		// Proxy is unset, because managers are dialed directly.
	}
}
