package peering

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// joinFor is how long a new manager tries to reach its group, and createAfter how
	// long one does that may found the cluster instead.
	joinFor     = 2 * time.Minute
	createAfter = 30 * time.Second
	// joinTry bounds one request. It outlasts an election.
	joinTry = 20 * time.Second
	// joinTries is how often a manager applies when others join in the same moment.
	joinTries       = 6
	minSecretLength = 32
)

// Join says how a new manager gets into a group. A member uses only Addrs, to find members
// whose address has changed.
type Join struct {
	// Addrs are host:port of the node ports of managers in the group.
	Addrs []string
	// InvitationFile holds an invitation. SecretFile holds a secret that all managers
	// share instead; a manager that has one lets in every other that knows it.
	InvitationFile, SecretFile string
	// OrCreate founds a new cluster if none of Addrs answers.
	OrCreate bool
	// Members declares the whole group by its node ports, the founder first. Addrs are then
	// the others, and a new manager waits for them without limit.
	Members []string
}

// errNobody says that no manager of Join.Addrs answered.
var errNobody = errors.New("no manager responds")

// FetchKey brings the cluster key into a data directory that has none. It returns
// the Join to go on with, which has no addresses if a new cluster is to be founded.
func (j Join) FetchKey(ctx context.Context, dataDir string, log *slog.Logger) (Join, error) {
	dir := filepath.Join(dataDir, caFolder)
	if entries, _ := os.ReadDir(dir); len(j.Addrs) == 0 || len(entries) > 0 {
		return j, nil
	}
	config, q, err := j.credentials()
	if err != nil {
		return j, err
	}
	var key clusterKey
	if err := j.ask(ctx, newClient(config), pathKey, q, &key, log); j.OrCreate && errors.Is(err, errNobody) {
		log.Warn("no manager in --join responds; creating a new cluster", "err", err)
		j.Addrs = nil
		return j, nil
	} else if err != nil {
		return j, err
	}
	if !wasMember(dataDir) {
		if err := atomicfile.Write(filepath.Join(dataDir, joinedFile), []byte(newID()+"\n"), 0o600); err != nil {
			return j, err
		}
	}
	j.OrCreate = false
	if key.Keyring != nil {
		return j, pki.ImportKeyring(dir, key.Keyring)
	}
	return j, pki.ImportAuthority(dir, key.Key, key.Cert)
}

// credentials returns how this manager and the group prove themselves to each other.
func (j Join) credentials() (*tls.Config, keyRequest, error) {
	if j.InvitationFile == "" {
		config, err := j.secretTLS()
		if config == nil && err == nil {
			err = errors.New("--join needs --invitation-file (from `binnacle managers invite`) or --join-secret-file")
		}
		return config, keyRequest{}, err
	}
	text, err := declared.ReadText(j.InvitationFile)
	if err != nil {
		return nil, keyRequest{}, fmt.Errorf("--invitation-file: %w", err)
	}
	t, err := membership.ParseJoinToken(text)
	if err != nil || !strings.HasPrefix(t.ID, "m-") {
		return nil, keyRequest{}, fmt.Errorf("%s contains no invitation: create one with `binnacle managers invite`; a node's join token does not work here", j.InvitationFile)
	}
	config := pki.EnrollTLS(t.Fingerprint)
	config.ServerName = pki.PeerServerName
	return config, keyRequest{Invitation: text}, nil
}

// secretTLS returns nil if there is no shared secret.
func (j Join) secretTLS() (*tls.Config, error) {
	if j.SecretFile == "" {
		return nil, nil
	}
	secret, err := declared.ReadText(j.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("--join-secret-file: %w", err)
	}
	if len(secret) < minSecretLength {
		return nil, fmt.Errorf("--join-secret-file %s has %d characters: want at least %d random ones, as from `openssl rand -hex 32`", j.SecretFile, len(secret), minSecretLength)
	}
	return pki.SecretTLS(secret)
}

// ask posts a request to the managers in turn, until one grants or refuses it.
func (j Join) ask(ctx context.Context, c *http.Client, path string, in, out any, log *slog.Logger) error {
	began, answered := time.Now(), false
	for round := 0; ; round++ {
		var last error
		for _, addr := range j.Addrs {
			try, cancel := context.WithTimeout(ctx, joinTry)
			err := call(try, c, http.MethodPost, addr, path, in, out)
			cancel()
			p, isAnswer := errors.AsType[*api.Problem](err)
			switch {
			case err == nil:
				return nil
			case errors.Is(err, pki.ErrNotManager):
				return errOtherCluster(addr, err)
			case errors.Is(err, pki.ErrOtherSecret):
				return fmt.Errorf("--join %s: %w", addr, err)
			case errors.Is(err, http.ErrSchemeMismatch):
				return fmt.Errorf("--join %s speaks plain HTTP: use the port of the node API, %d by default", addr, binnacle.PortNode)
			case isAnswer && p.Status < http.StatusInternalServerError:
				return fmt.Errorf("--join %s: %s", addr, p.Detail)
			}
			answered, last = answered || isAnswer, fmt.Errorf("--join %s: %w", addr, err)
		}
		if !answered {
			last = fmt.Errorf("%w: %w", errNobody, last)
		}
		if waited := time.Since(began); waited > joinFor && len(j.Members) == 0 || j.OrCreate && !answered && waited > createAfter {
			return last
		}
		if round%10 == 0 {
			log.Info("waiting to join the manager group", "err", last)
		}
		if sleep.For(ctx, time.Second) != nil {
			return ctx.Err()
		}
	}
}

func errOtherCluster(addr string, cause error) error {
	if errors.Is(cause, pki.ErrOtherKey) {
		return fmt.Errorf("--join %s has another cluster key, so this manager has missed a rotation: %s", addr, rejoinAdvice)
	}
	return fmt.Errorf("--join %s is a manager of another cluster: to join it, use an empty --data-dir and an invitation of that cluster", addr)
}
