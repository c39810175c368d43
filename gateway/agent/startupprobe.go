package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/api"
)

// CheckStarted returns nil once the node that uses the state folder serves a
// revision, or has learned that its group has none. Before that a new node serves
// only its own file, and an orchestrator may want to keep traffic from it.
func CheckStarted(ctx context.Context, stateDir string) error {
	return checkStarted(ctx, stateDir, false)
}

// CheckRevision is CheckStarted, but also fails while the node's group has no revision.
func CheckRevision(ctx context.Context, stateDir string) error {
	return checkStarted(ctx, stateDir, true)
}

func checkStarted(ctx context.Context, stateDir string, needsRevision bool) error {
	s, err := AskStatus(ctx, stateDir)
	switch {
	case err != nil:
		return err
	case !s.Worker.Serving:
		return errors.New("the node is not serving")
	case s.Status.Applied != nil && s.Status.Applied.Number != 0:
		return nil
	case s.Node == "":
		return fmt.Errorf("the node has not joined: %s", s.Detail)
	}
	// The folder belongs to the agent, so this reads without Load's repairs.
	var plan api.Plan
	b, err := os.ReadFile(filepath.Join(stateDir, filePlan))
	if err == nil {
		b, err = unseal(filePlan, b)
	}
	if err == nil {
		err = json.Unmarshal(b, &plan)
	}
	if err != nil {
		return fmt.Errorf("the node has no plan yet: %w", err)
	}
	if plan.Revision != nil && plan.Revision.Number != 0 {
		return fmt.Errorf("the node has not applied revision %d", plan.Revision.Number)
	}
	if needsRevision {
		return errors.New("the node's group has no revision yet")
	}
	return nil
}
