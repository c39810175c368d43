package manager

import (
	"context"
	"net/http"
	"path/filepath"

	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyset"
	"github.com/binnacle-project/binnacle/manager/internal/peers"
	"github.com/binnacle-project/binnacle/manager/pagetls"
)

const (
	pathPageAuthority = "/peer/v1/page-authority"
	folderPageTLS     = "tls"
)

// openPageAuthority opens the certificate authority of --tls=auto. A manager that has none takes
// that of another member, so that clients need one ca.pem for the whole group.
func (m *Manager) openPageAuthority(ctx context.Context, hosts []string) (*pagetls.Authority, error) {
	own, err := keyset.Read(m.opts.DataDir)
	if err != nil {
		return nil, err
	}
	if own[folderPageTLS] == nil && m.group.HasPeers() {
		if theirs, _ := peers.Ask[map[string][]byte](ctx, m.group, pathPageAuthority, nil); len(theirs) == 0 {
			m.log.Warn("no other manager shares a certificate authority for the web UI, so this one creates its own")
		} else if _, err := (keyset.Set{folderPageTLS: theirs[0]}).Write(m.opts.DataDir); err != nil {
			return nil, err
		}
	}
	authority, err := pagetls.Auto(filepath.Join(m.opts.DataDir, folderPageTLS), hosts)
	if err != nil {
		return nil, err
	}
	m.group.Handle("GET "+pathPageAuthority, httpkit.Serve(m.log, func(w http.ResponseWriter, _ *http.Request) error {
		keys, err := keyset.Read(m.opts.DataDir)
		if err != nil {
			return err
		}
		return httpkit.WriteJSON(w, keys[folderPageTLS])
	}))
	return authority, nil
}
