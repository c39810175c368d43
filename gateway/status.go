package gateway

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/binnacle-project/binnacle/gateway/agent"
)

// ErrStandalone is returned for a file without the @cluster block: a
// standalone gateway has no agent to ask.
var ErrStandalone = errors.New("the file has no @cluster block, so this gateway runs standalone, and has no agent to ask; its health endpoint shows whether it serves")

// Status asks the agent of the node whose own file is configFile, or, if
// stateDir is given, the one that uses that folder.
func Status(ctx context.Context, configFile, stateDir string) (agent.NodeStatus, error) {
	stateDir, err := findStateDir(configFile, stateDir)
	if err != nil {
		return agent.NodeStatus{}, err
	}
	return agent.AskStatus(ctx, stateDir)
}

// findStateDir returns stateDir if it is given, and else the folder that configFile names.
func findStateDir(configFile, stateDir string) (string, error) {
	if stateDir != "" {
		return stateDir, nil
	}
	file, err := filepath.Abs(configFile)
	if err != nil {
		return "", err
	}
	raw, err := readOwn(file)
	if err != nil {
		return "", err
	}
	block, err := ParseBlock(raw)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	if block == nil {
		return "", fmt.Errorf("%s: %w", file, ErrStandalone)
	}
	return block.Options(file).StateDir, nil
}
