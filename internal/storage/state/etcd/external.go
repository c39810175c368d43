package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/namespace"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// External names an etcd cluster that others run. Its default limits are enough,
// but it must compact its history by itself.
type External struct {
	// Endpoints are URLs of its members.
	Endpoints []string
	// Prefix is prepended to all keys, so that other applications can share the
	// cluster.
	Prefix string
	// CAFile verifies the members; empty means the system's authorities. CertFile
	// and KeyFile are the client certificate, if they want one.
	CAFile, CertFile, KeyFile string
}

// Enabled reports whether there is an external etcd.
func (x External) Enabled() bool { return len(x.Endpoints) > 0 }

// Validate names the flag at fault.
func (x External) Validate() error {
	for _, endpoint := range x.Endpoints {
		u, err := url.Parse(endpoint)
		switch {
		case err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https":
			return errors.New("--state-endpoints: want URLs such as https://etcd-1:2379, without user and password")
		case u.Scheme == "http" && x.CAFile+x.CertFile != "":
			return fmt.Errorf("--state-endpoints %s has no TLS, so the certificates would not be used: use https", endpoint)
		case !strings.HasSuffix(x.Prefix, "/"):
			return fmt.Errorf("--state-prefix %q: end it with a slash, so that it is not part of another prefix", x.Prefix)
		}
	}
	if (x.CertFile == "") != (x.KeyFile == "") {
		return errors.New("--state-cert-file and --state-key-file must be used together")
	}
	return nil
}

// connect opens a client of the external etcd and waits for its first answer.
func (e *engine) connect(ctx context.Context, o Options) error {
	x := o.External
	config, err := transport.TLSInfo{TrustedCAFile: x.CAFile, CertFile: x.CertFile, KeyFile: x.KeyFile}.ClientConfig()
	if err != nil {
		return fmt.Errorf("--state-ca-file, --state-cert-file, --state-key-file: %w", err)
	}
	if e.client, err = clientv3.New(clientv3.Config{
		Endpoints: x.Endpoints, TLS: config, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: quorumFor,
		// gRPC would wait up to two minutes before it tries a member again.
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: probeEvery, Multiplier: 1.6, Jitter: 0.2, MaxDelay: quorumFor}, MinConnectTimeout: quorumWithin,
		})},
	}); err != nil {
		return fmt.Errorf("--state-endpoints: %w", err)
	}
	e.client.KV = namespace.NewKV(e.client.KV, x.Prefix)
	e.client.Watcher = namespace.NewWatcher(e.client.Watcher, x.Prefix)

	ctx, cancel := context.WithTimeout(ctx, giveUpAfter)
	defer cancel()
	if _, err := e.client.Get(ctx, state.Reserved); err != nil {
		return fmt.Errorf("etcd at %s is not responding: check --state-endpoints and the certificates: %w", strings.Join(x.Endpoints, ", "), err)
	}
	e.confirm(time.Now())
	return nil
}
