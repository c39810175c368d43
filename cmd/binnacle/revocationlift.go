package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newRevocationLift(conn *connection, group *string) *cobra.Command {
	var file valuesFile
	cmd := &cobra.Command{
		Use: "lift CLAIM [VALUE...]", Short: "Undo revocations", Args: cobra.ArbitraryArgs,
		Long: "Lift accepts tokens with these values again.\n\n" + confirmHelp,
		Example: `  binnacle revocation lift sub alice
  binnacle revocation lift sub --from-file users.csv --column user_id`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) == 1 && file.name == "" {
				return usageError{fmt.Errorf("want a claim, and its values or --from-file (see '%s --help')", cmd.CommandPath())}
			}
			values, err := file.appendTo(cmd, args[1:])
			if err != nil {
				return err
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			change, err := liftAll(cmd.Context(), client, binnacle.Group(*group), args[0], values)
			if err != nil {
				return err
			}
			return conn.printChange(cmd, "lifted", change)
		},
	}
	file.register(cmd.Flags())
	return cmd
}

// liftAll skips the values that are not revoked. It fails if none is.
func liftAll(ctx context.Context, c *api.Client, g binnacle.Group, claim string, values []string) (api.CredentialChange, error) {
	lift := func(value string, wait time.Duration) (api.CredentialChange, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return c.LiftRevocation(ctx, g, claim, value, wait)
	}
	newest, changed, unknown := values[0], 0, 0
	for _, value := range values {
		change, err := lift(value, 0)
		p, isRefused := errors.AsType[*api.Problem](err)
		switch {
		case isRefused && p.Status == http.StatusNotFound:
			unknown++
		case err != nil:
			return change, err
		case change.Changed > 0 || changed == 0:
			newest, changed = value, changed+change.Changed
		}
	}
	// Nodes get the changes in order, so those that have the newest have all.
	change, err := lift(newest, confirmWait)
	change.Changed = changed
	if unknown > 0 && change.Warning == "" {
		change.Warning = fmt.Sprintf("%d of the %d values were not revoked", unknown, len(values))
	}
	return change, err
}
