package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newStatus(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a summary of the cluster's health",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				cl, err := c.Cluster(ctx)
				if err != nil {
					return err
				}
				var headline api.Headline
				if conn.output == "table" || selected.filters() != "" {
					if headline, err = readHeadline(ctx, c, cmd, &selected, cl.Health); err != nil {
						return err
					}
				}
				return conn.print(cmd.OutOrStdout(), cl, func(w io.Writer) {
					health := printHeadline(w, headline, &cl)
					printSummary(w, health, unlistedAlerts(ctx, c.Selecting(selected.filters(), reportOnce(io.Discard)), cl.Health))
					printAttention(w, cl.Health)
					printf(w, "cluster\t%s\tmanager %s, up %s, commit %s\n", cl.ID, cl.Version, since(cl.Started), cmp.Or(cl.Commit, "unknown"))
					printGateways(w, &cl)
					if s := cl.Senders; s != nil && (*s != api.SenderCounts{} || cl.License.SeatsUsed == 0) {
						printf(w, "senders\t%s\tbesides nodes; see `binnacle senders`\n", senderKinds(*s))
					}
					if cl.Activity == nil {
						printf(w, "activity\tnone reported\t\n")
					} else {
						printf(w, "activity\t%s, %s errors%s, p99 %s\t%s in total\n", rate(cl.Activity), ratio(cl.Activity), incompleteShare(cl.Activity), p99(cl.Activity), total(cl.Activity))
					}
					printf(w, "license\t%s, %s\t%d of %s seats\n", cl.License.Plan, cl.License.State, cl.License.SeatsUsed, seats(cl.License.Seats))
					printExemptions(w, cl.Health)
					for _, r := range cl.Rollouts {
						printf(w, "rollout\t%s\tgroup %s: %d to %d, %d of %d confirmed\n", r.ID, r.Group, r.From, r.To, len(r.Confirmed), len(r.Confirmed)+len(r.Pending)+len(r.Refused))
					}
				})
			})
		},
	}
	selected.register(cmd.Flags())
	return conn.watchable(cmd)
}

// readHeadline returns the headline of the selected services, and removes the problems of others from h. Without a
// selection it ignores errors, because health checks run this command.
func readHeadline(ctx context.Context, c *api.Client, cmd *cobra.Command, selected *selection, h *api.Health) (api.Headline, error) {
	headline, err := selected.of(c, cmd).Headline(ctx)
	if selected.filters() == "" {
		return headline, nil
	}
	shown := filter.Groups{Only: []binnacle.Group{}}
	for _, s := range headline.Services {
		shown.Only = append(shown.Only, s.Group)
	}
	if h != nil {
		h.Incidents = slices.DeleteFunc(h.Incidents, func(in api.Incident) bool { return !shown.HasAny(services.OfIncident(in)) })
		h.Attention = services.WithoutOthers(h.Attention, shown)
		h.Summary = headline.News
	}
	return headline, err
}

// printHeadline prints the sentences about each service, and the incidents that last. It returns the health with
// the summary that is left to print. That stays whole if there are nodes, because scripts look for their count.
func printHeadline(w io.Writer, headline api.Headline, cl *api.Cluster) *api.Health {
	const most = 10

	h := cl.Health
	if len(headline.Services) == 0 || h == nil {
		printHarm(w, h)
		return h
	}
	for _, s := range headline.Services[:min(len(headline.Services), most)] {
		printf(w, "%s\n%s\n", sentenceOf(s.Traffic), sentenceOf(s.Gateways))
	}
	if more := len(headline.Services) - most; more > 0 {
		printf(w, "`binnacle traffic --by service` lists %s.\n", words.Count(more, "more service"))
	}
	printf(w, "\n")
	printHarm(w, h)
	if hasNodes(cl) {
		return h
	}
	rest := *h
	rest.Summary = headline.News
	return &rest
}

func hasNodes(cl *api.Cluster) bool {
	for _, count := range cl.Nodes {
		if count > 0 {
			return true
		}
	}
	return false
}

func sentenceOf(phrases []api.Phrase) string {
	return strings.TrimSpace((&api.Health{Summary: phrases}).Sentence(clock))
}

// incompleteShare gives the failures that have no status of an error. The headline counts them as failed too.
func incompleteShare(a *api.Activity) string {
	if a.Incomplete == 0 || a.Requests == 0 {
		return ""
	}
	return fmt.Sprintf(", %.2f %% incomplete", 100*float64(a.Incomplete)/float64(a.Requests))
}

// printGateways counts the gateways. It speaks of nodes only if there are any, or no gateway at all.
func printGateways(w io.Writer, cl *api.Cluster) {
	if !hasNodes(cl) && cl.Unmanaged > 0 {
		printf(w, "gateways\t%d unmanaged\tsee `binnacle nodes`\n", cl.Unmanaged)
		return
	}
	printf(w, "nodes\t%s\t%d unmanaged\n", states(cl.Nodes), cl.Unmanaged)
}

// unlistedAlerts returns the critical alerts that are not silenced, if h has nothing critical. The summary
// leaves out alerts that an incident stands for, but they can fire without it, as between two outages. A redundant
// alert has a line for as long as its harm lasts.
func unlistedAlerts(ctx context.Context, c *api.Client, h *api.Health) []api.Alert {
	if h == nil || slices.ContainsFunc(h.Attention, func(t api.Trouble) bool { return t.Severity == api.Critical }) {
		return nil
	}
	alerts, _ := c.Alerts(ctx) // Health checks run this command, also without the right to read alerts.
	return slices.DeleteFunc(alerts.Firing, func(a api.Alert) bool {
		return a.Severity() != api.Critical || len(a.SilencedBy) > 0 || a.Redundant
	})
}

// isHeld reports whether an alert fires only because its incident, which has ended, may be reopened.
func isHeld(a api.Alert, h *api.Health) bool {
	lasts := slices.ContainsFunc(h.Incidents, func(in api.Incident) bool { return in.Key == alerting.Key(a) })
	return alerting.IncidentOf(a) != "" && !lasts
}

// heldAt names the receivers that still have a held alert, or returns "".
func heldAt(alerts []api.Alert, h *api.Health) string {
	var names []string
	for _, a := range alerts {
		if isHeld(a, h) {
			names = append(names, a.OpenAt...)
		}
	}
	if names == nil {
		return ""
	}
	slices.Sort(names)
	return " Still open at: " + strings.Join(slices.Compact(names), ", ") + "."
}

// printSummary prints the manager's sentence, and the alerts that it leaves out.
func printSummary(w io.Writer, h *api.Health, unlisted []api.Alert) {
	open := slices.DeleteFunc(slices.Clone(unlisted), func(a api.Alert) bool { return isHeld(a, h) })
	sentence := h.Sentence(clock)
	if len(unlisted) > 0 {
		sentence = strings.TrimSuffix(sentence, " Nothing needs attention.")
	}
	switch held := len(unlisted) - len(open); {
	case held == 1:
		sentence += " 1 critical incident has ended; its alert is held for ten minutes in case it returns."
	case held > 1:
		sentence += fmt.Sprintf(" %d critical incidents have ended; their alerts are held for ten minutes in case they return.", held)
	}
	sentence = strings.TrimSpace(sentence + heldAt(unlisted, h))
	if len(open) == 0 {
		if sentence != "" {
			printf(w, "%s\n\n", sentence)
		}
		return
	}
	count := "1 critical alert is"
	if len(open) > 1 {
		count = fmt.Sprintf("%d critical alerts are", len(open))
	}
	printf(w, "%s\n", strings.TrimSpace(sentence+" "+count+" open."))
	const most = 3
	for _, a := range open[:min(len(open), most)] {
		printf(w, "  For %s: %s\n", since(a.Since), a.Summary())
	}
	printf(w, "  See `binnacle alerts`.\n\n")
}

// printAttention lists what needs attention, if that is more than the summary names. It always lists
// what is only worth knowing, such as an ejected host, because the summary does not.
func printAttention(w io.Writer, h *api.Health) {
	const named, most = 2, 20
	if h == nil {
		return
	}
	troubles := slices.DeleteFunc(slices.Clone(h.Attention), func(t api.Trouble) bool { return t.Severity != api.Info })
	if len(h.Attention)-len(troubles) > named {
		troubles = h.Attention
	}
	if len(troubles) == 0 {
		return
	}
	for _, t := range troubles[:min(len(troubles), most)] {
		printf(w, "%s: %s %s\n", t.Severity, t.Subject, t.Text)
	}
	if len(troubles) > most {
		printf(w, "and %d more, which `-o json` lists\n", len(troubles)-most)
	}
	printf(w, "\n")
}

// printHarm lists the incidents that last, in the order of the summary, and whom they harm.
func printHarm(w io.Writer, h *api.Health) {
	if h == nil {
		return
	}
	for _, in := range h.Incidents {
		title, start := cmp.Or(in.Title, in.Cause), in.Since
		for _, e := range in.Episodes {
			if e.Title != "" { // An earlier episode can have had another cause.
				title, start = e.Title, e.Since
			}
		}
		printf(w, "%s for %s: %s\n", strings.ToUpper(string(in.Severity)), since(start), title)
		if text := harm(&in); text != "" {
			printf(w, "  %s\n", text)
		}
		if in.ID != "" {
			printf(w, "  See `binnacle incidents show %s`.\n", in.ID)
		}
		printf(w, "\n")
	}
}

// printExemptions warns of nodes that could not be replaced. The summary may leave them
// out, because it names only the worst problems.
func printExemptions(w io.Writer, h *api.Health) {
	if h == nil {
		return
	}
	var nodes []string
	for _, t := range h.Attention {
		if strings.HasPrefix(t.Key, "node/") && strings.HasSuffix(t.Key, "/"+api.CondExempt) {
			nodes = append(nodes, t.Subject)
		}
	}
	if len(nodes) > 0 {
		printf(w, "warning\t%d running only by exemption\tsee `binnacle nodes show %s`\n", len(nodes), nodes[0])
	}
}
