package manager

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// shareTokens copies single tokens of the first start to where others may read them:
// gateways need join.token and Grafana reader.token, and neither should see
// admin.token beside it. A token whose file was deleted is not copied any more.
func (o Options) shareTokens() error {
	for name, to := range map[string]string{"join": o.JoinTokenFile, "reader": o.ReaderTokenFile} {
		if to == "" {
			continue
		}
		b, err := os.ReadFile(filepath.Join(o.tokensDir(), name+".token"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = os.MkdirAll(filepath.Dir(to), 0o700)
		}
		if err == nil {
			err = atomicfile.Write(to, b, 0o600)
		}
		if err != nil {
			return fmt.Errorf("--%s-token-file: %w", name, err)
		}
	}
	return nil
}

// adminTokenFile returns the path of admin.token, or "" if the tokens are declared.
func (o Options) adminTokenFile() string {
	if len(o.CredentialsDirs) > 0 {
		return ""
	}
	return filepath.Join(o.tokensDir(), "admin.token")
}
