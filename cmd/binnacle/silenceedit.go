package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newSilenceEdit(conn *connection) *cobra.Command {
	var o silenceFlags
	cmd := &cobra.Command{
		Use: "edit ID [MATCHER...]", Short: "End a silence, and add a changed one in its place", Args: cobra.ArbitraryArgs,
		Long: `Edit takes the flags of add, and keeps what you do not give. Matchers replace all of the old ones. The new silence
has another id, and begins before the old one ends.`,
		Example: `  binnacle silence edit k3v7q2m4xa --for 4h
  binnacle silence edit k3v7q2m4xa --every sat,sun --expires 365d`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageError{errors.New("give the id of a silence: `binnacle silence` lists them")}
			}
			old, err := findSilence(conn, cmd, args[0])
			if err != nil {
				return err
			}
			r, err := o.requestFrom(old, args[1:])
			if err != nil {
				return usageError{err}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				s, err := c.ReplaceSilence(ctx, old.ID, r)
				if err != nil {
					return err
				}
				return printNewSilence(conn, cmd, s)
			})
		},
	}
	o.register(cmd.Flags())
	return cmd
}

// requestFrom is request, with the values of a silence for all that was not given.
func (o *silenceFlags) requestFrom(old api.Silence, matchers []string) (api.SilenceRequest, error) {
	hasEnd := o.until != "" || o.duration != ""
	o.reason = cmp.Or(o.reason, old.Reason)
	keepsExpiry := old.Repeat != nil && o.expires == ""
	switch {
	case old.Repeat != nil:
		o.from = cmp.Or(o.from, old.Repeat.From)
		o.zone = cmp.Or(o.zone, old.Repeat.TimeZone)
		if o.weekdays == nil {
			o.weekdays = old.Repeat.Weekdays
		}
		if !hasEnd {
			o.until = old.Repeat.Until
		}
	case o.weekdays == nil:
		if old.State == api.SilencePending {
			o.from = cmp.Or(o.from, old.StartsAt.Format(time.RFC3339))
		}
		if !hasEnd {
			o.until = old.EndsAt.Format(time.RFC3339)
		}
	}
	if len(matchers) == 0 {
		o.kept = old.Matchers
	}
	r, err := o.request(matchers)
	if keepsExpiry {
		r.EndsAt = old.EndsAt
	}
	return r, err
}
