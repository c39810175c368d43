package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

func newEvents(conn *connection) *cobra.Command {
	var filter api.EventFilter
	var selected selection
	var node string
	var followOn bool
	var within rangeFlags
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Show recent events, newest last; with --follow, stream new ones",
		Long:  "Events lists what happened and who did it. docs/reference/events.md lists the kinds.",
		Example: `  binnacle events --kind rollout. --follow
  binnacle events --node gw-1 --limit 10
  binnacle events --since 22:00 --until 06:00`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if followOn && within.until != "" {
				return usageError{errors.New("--until cannot be combined with --follow")}
			}
			var err error
			if filter.Since, filter.Until, err = within.times(); err != nil {
				return err
			}
			var list []api.Event
			err = conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if node != "" {
					id, err := pastNodeID(ctx, c, node)
					if err != nil {
						return err
					}
					filter.Node = id
				}
				var err error
				if list, err = selected.of(c, cmd).FindEvents(ctx, filter); err != nil || followOn {
					return err
				}
				if within.since != "" && len(list) == filter.Limit {
					defer printf(cmd.ErrOrStderr(), "These are the newest %d events of the range; --limit shows more.\n", len(list))
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printEvents(w, list) })
			})
			if err != nil || !followOn {
				return err
			}
			return conn.followEvents(cmd, list, &selected, filter)
		},
	}
	f := cmd.Flags()
	within.register(f, "")
	f.IntVar(&filter.Limit, "limit", 50, "show at most this `NUMBER` of past events")
	f.StringVar(&filter.Kind, "kind", "", "only events whose `KIND` is or begins with this, such as node.")
	selected.register(f)
	f.StringVar(&node, "node", "", "only events of this `NODE`, by name or id")
	f.BoolVarP(&followOn, "follow", "f", false, "stream new events until Ctrl-C")
	return cmd
}

// followEvents prints past events, then those to come, each once.
func (c *connection) followEvents(cmd *cobra.Command, past []api.Event, selected *selection, filter api.EventFilter) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	lines := *c
	lines.watch = 1 // one line each
	var last uint64
	show := func(e api.Event) error {
		if e.ID <= last {
			return nil
		}
		last = e.ID
		if done, err := lines.encode(out, e); done {
			return err
		}
		_, err := printf(out, "%s  %-22s  %s\n", e.Time.Local().Format(time.DateTime), e.Kind, eventText(e))
		return err
	}
	for _, e := range past {
		if err := show(e); err != nil {
			return err
		}
	}
	stream := func() error {
		return selected.of(client, cmd).Stream(cmd.Context(), "/v1/events/stream", func(data []byte) error {
			var e api.Event
			if err := json.Unmarshal(data, &e); err != nil {
				return fmt.Errorf("decode an event: %w", err)
			}
			if !strings.HasPrefix(e.Kind, filter.Kind) || filter.Node != "" && e.Node != filter.Node {
				return nil
			}
			return show(e)
		})
	}
	for {
		err := stream()
		var p *api.Problem
		if cmd.Context().Err() != nil {
			return nil
		} else if errors.As(err, &p) || errors.Is(err, api.ErrOlderManager) {
			return err
		}
		printf(cmd.ErrOrStderr(), "binnacle: %v; retrying\n", err)
		if sleep.For(cmd.Context(), 2*time.Second) != nil {
			return nil
		}
		// What happened in between.
		missed := filter
		missed.After, missed.Limit = last, 1000
		ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
		list, err := selected.of(client, cmd).FindEvents(ctx, missed)
		cancel()
		if err != nil {
			continue
		}
		for _, e := range list {
			if err := show(e); err != nil {
				return err
			}
		}
	}
}

// eventText returns an event's message, adding the node and the actor if it omits them.
func eventText(e api.Event) string {
	text, node := e.Message, nodeOf(e)
	if node != "" && !strings.Contains(text, node) {
		text += " [" + node + "]"
	}
	if by := actorOf(e); by != "" && by != "manager" && by != node {
		text += " (by " + by + ")"
	}
	return text
}

// nodeOf names the node of an event.
func nodeOf(e api.Event) string { return cmp.Or(e.NodeName, string(e.Node)) }

// actorOf names who did it: a token, a node or the manager.
func actorOf(e api.Event) string {
	if e.Actor == string(e.Node) {
		return nodeOf(e)
	}
	return e.Actor
}

func printEvents(w io.Writer, evs []api.Event) {
	column := serviceColumnOf(evs, func(e api.Event) (binnacle.Group, string) { return e.Group, e.DisplayName })
	fmt.Fprintln(w, "TIME\tKIND\tGROUP\tNODE\tBY\tMESSAGE"+column.heading())
	for _, e := range evs {
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s", e.Time.Local().Format(time.DateTime), e.Kind, e.Group, nodeOf(e), actorOf(e), e.Message)
		column.endRow(w, e.DisplayName)
	}
}
