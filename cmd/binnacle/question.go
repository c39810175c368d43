package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

// runsInPipeline reports whether the environment says that nobody watches the command. Many runners
// give their jobs a terminal, and nearly all set CI.
func runsInPipeline() bool {
	value := os.Getenv("CI")
	isTrue, err := strconv.ParseBool(value)
	return isTrue || err != nil && value != ""
}

// awaitConsent returns nil if ask does so within the timeout.
func awaitConsent(ctx context.Context, timeout time.Duration, ask func() error) error {
	answered := make(chan error, 1)
	go func() { answered <- ask() }() // A read of the terminal cannot be canceled. It ends with the program.
	select {
	case err := <-answered:
		if err != nil {
			return errNoConsent
		}
		return nil
	case <-time.After(timeout):
		return fmt.Errorf("%w, because nobody answered within %v; in a script, set CI=true or add --yes", errNoConsent, timeout)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hasTerminal reports whether the command reads from a terminal and writes to one.
func hasTerminal(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	return ok && isTerminal(in) && isTerminal(cmd.OutOrStdout()) && isTerminal(cmd.ErrOrStderr())
}
