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
		Use: "edit ID [MATCHER...]", Short: "Change a silence", Args: cobra.ArbitraryArgs,
		Long: `Edit takes the flags of add, and keeps what you do not give. Matchers replace all of the old ones, and --for
counts from now once the silence has begun. What an edit adds excuses no harm that began before it.`,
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
				s, err := c.IfMatch(old.Version).ReplaceSilence(ctx, old.ID, r)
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
	keepsEnd := old.Repeat != nil && o.expires == ""
	var keepsStart bool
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
		if keepsStart = old.State == api.SilencePending && o.from == ""; keepsStart {
			o.from = old.StartsAt.Format(time.RFC3339)
		}
		if keepsEnd = !hasEnd; keepsEnd {
			o.until = old.EndsAt.Format(time.RFC3339)
		}
	}
	if len(matchers) == 0 {
		o.kept = old.Matchers
	}
	r, err := o.request(matchers)
	if keepsStart { // The flags have only whole seconds.
		r.StartsAt = old.StartsAt
	}
	if keepsEnd {
		r.EndsAt = old.EndsAt
	}
	return r, err
}
