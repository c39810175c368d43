package gateway

import (
	"context"
	"io"

	"github.com/binnacle-project/binnacle/gateway/internal/profiles"
)

// Profile copies a Go runtime profile of a node on this machine to w. It finds the node as
// Status does. process is "agent" or "worker", and target is what follows /debug/pprof/ in a URL,
// such as "heap" or "profile?seconds=10".
func Profile(ctx context.Context, configFile, stateDir, process, target string, w io.Writer) error {
	stateDir, err := findStateDir(configFile, stateDir)
	if err != nil {
		return err
	}
	return profiles.Fetch(ctx, stateDir, process, target, w)
}
