package peering

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// pathStanding is served to whoever knows the shared secret, so it works without the cluster key.
const pathStanding = "/peer/v1/standing"

// standing is what a manager tells the other declared members about its cluster.
type standing struct {
	// Empty says that its data directory has never been part of a cluster.
	Empty   bool               `json:"empty,omitempty"`
	Cluster binnacle.ClusterID `json:"cluster,omitempty"`
	// Epoch is 0 while the manager starts.
	Epoch uint64 `json:"epoch,omitempty"`
	// Removed says that the manager that asks was removed from this group.
	Removed bool `json:"removed,omitempty"`
	// Key is the fingerprint of the cluster key that signs.
	Key string `json:"key,omitempty"`
}

func askStanding(ctx context.Context, c *http.Client, addr, id string) (s standing, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+silentAfter)
	defer cancel()
	err = call(ctx, c, http.MethodGet, addr, pathStanding+"?id="+id, nil, &s)
	return s, err
}

func (ro *roster) handleStanding(w http.ResponseWriter, r *http.Request) error {
	if r.TLS.ServerName != pki.SecretServerName {
		return httpkit.Fail(http.StatusForbidden, "this route needs the secret of --join-secret-file")
	}
	s := standing{Cluster: ro.o.Authority.Cluster(), Epoch: ro.ownHeartbeat().Epoch, Key: ro.o.Authority.Fingerprint()}
	_, s.Removed = ro.removed.Load(r.URL.Query().Get("id"))
	return httpkit.WriteJSON(w, s)
}

// HasState reports whether the manager of dataDir has a control state, its own or an external one.
func HasState(dataDir string) bool {
	id, _ := readIdentity(dataDir)
	return id.External || etcd.Exists(filepath.Join(dataDir, stateFolder))
}

// wasMember reports whether dataDir has been part of a group, even if its state is gone.
func wasMember(dataDir string) bool {
	return slices.ContainsFunc([]string{memberFile, joinedFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, name))
		return err == nil
	})
}

// AwaitGroup is FetchKey for a declared member without a control state. It waits without limit,
// and meanwhile tells the other members on ln whether it is empty. It closes ln.
//
// Only the first member may found a cluster, and only after all others have said that they
// are empty. Silence proves nothing: the others may hold the cluster and start later. self is
// this manager's address. The result has no Addrs if it is to found the cluster.
func (j Join) AwaitGroup(ctx context.Context, dataDir, self string, ln net.Listener, log *slog.Logger) (Join, error) {
	defer ln.Close()
	if !slices.Contains(j.Members, self) {
		return j, fmt.Errorf("--members does not include this manager's --advertise-addr %s: add it on all managers, or stop this one", self)
	}
	if len(j.Addrs) == 0 {
		return j, nil
	}
	config, err := j.secretTLS()
	if err != nil {
		return j, err
	}
	keys, _ := os.ReadDir(filepath.Join(dataDir, caFolder))
	defer serveStanding(ln, config, standing{Empty: len(keys) == 0 && !wasMember(dataDir)}, log)()
	if self == j.Members[0] && !wasMember(dataDir) {
		if found, err := j.othersAreEmpty(ctx, newClient(config), log); err != nil {
			return j, err
		} else if found {
			log.Info("no other member has data; this manager is creating the cluster")
			j.Addrs = nil
			return j, nil
		}
	}
	return j.FetchKey(ctx, dataDir, log)
}

// serveStanding answers other managers on ln until stop is called.
func serveStanding(ln net.Listener, secretTLS *tls.Config, s standing, log *slog.Logger) (stop func()) {
	mux := http.NewServeMux()
	mux.Handle("GET "+pathStanding, httpkit.Serve(log, func(w http.ResponseWriter, _ *http.Request) error { return httpkit.WriteJSON(w, s) }))
	mux.Handle("/", httpkit.Serve(log, func(http.ResponseWriter, *http.Request) error {
		return httpkit.Fail(http.StatusServiceUnavailable, "that manager is waiting for its group too")
	}))
	server := httpkit.Server(mux, log)
	server.ErrorLog = slog.NewLogLogger(log.Handler(), slog.LevelDebug) // nodes try this port all the time
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = server.Serve(tls.NewListener(ln, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if hello.ServerName != pki.SecretServerName {
				return nil, errors.New("the manager is starting")
			}
			return secretTLS, nil
		}})) // until Close
	})
	return func() { _ = server.Close(); wg.Wait() }
}

// othersAreEmpty waits until all other members say that they are empty, or one says that it is not.
func (j Join) othersAreEmpty(ctx context.Context, c *http.Client, log *slog.Logger) (bool, error) {
	defer c.CloseIdleConnections()
	for round := 0; ; round++ {
		var silent error
		for _, addr := range j.Addrs {
			s, err := askStanding(ctx, c, addr, "")
			switch {
			case errors.As(err, new(*api.Problem)), err == nil && !s.Empty: // a manager that refuses is running, and so has a cluster
				return false, nil
			case errors.Is(err, pki.ErrOtherSecret):
				return false, fmt.Errorf("--members %s: %w", addr, err)
			case err != nil:
				silent = errors.Join(silent, fmt.Errorf("%s: %w", addr, err))
			}
		}
		if silent == nil {
			return true, nil
		}
		if round%10 == 0 {
			log.Info("waiting for the other members, which may hold the cluster", "err", silent)
		}
		if sleep.For(ctx, time.Second) != nil {
			return false, ctx.Err()
		}
	}
}
