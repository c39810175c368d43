package credentiallists

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// reconnectWithin is how long nodes need to notice that a manager is back.
const reconnectWithin = 75 * time.Second

func (a API) justRestored() bool { return a.Restored && time.Since(a.Started) < reconnectWithin }

// awaitsNodes reports whether nodes of group g have yet to return what a restore has lost.
func (a API) awaitsNodes(g binnacle.Group) (pending bool) {
	if a.justRestored() {
		_, pending = CoverageOf(a.Registry.Reports(g), a.Credentials.Position(g))
	}
	return pending
}

// revocationReview returns what a restore has left for a person to decide in group g.
func (a API) revocationReview(g binnacle.Group) api.RevocationReview {
	return api.RevocationReview{Items: a.Credentials.Pending(g), OldNodes: []string{}}
}

func (a API) getRevocationReview(r *http.Request) (api.RevocationReview, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.RevocationReview{}, err
	}
	return a.revocationReview(c.group), nil
}

func (a API) decideRevocationReview(r *http.Request, body feature.Body[api.ReviewDecision]) (api.CredentialChange, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.CredentialChange{}, err
	}
	in, err := body.Read()
	if err != nil {
		return api.CredentialChange{}, err
	}
	if in.Decision != api.ReviewAccept && in.Decision != api.ReviewDismiss {
		return api.CredentialChange{}, httpkit.Fail(http.StatusBadRequest, "decision: want %s or %s, found %.32q", api.ReviewAccept, api.ReviewDismiss, in.Decision)
	}
	change, err := a.Credentials.Review(r.Context(), c.group, in.Decision == api.ReviewAccept)
	if err != nil {
		return api.CredentialChange{}, err
	}
	feature.Changed(r.Context(), "unverified revocations", "", fmt.Sprint(in.Decision, " ", change.Changed))
	return api.CredentialChange{Changed: change.Changed, Coverage: a.awaitCoverage(r.Context(), c, change.Position)}, nil
}

// reviewTroubles names the groups that may have lost revocations in a restore.
func (a API) reviewTroubles(nodes []api.Node) (out []api.Trouble) {
	if a.Store.Epoch() == 1 {
		return nil
	}
	groups := a.Credentials.Reviews()
	for _, n := range nodes {
		if n.Managed && !slices.Contains(groups, n.Group) {
			groups = append(groups, n.Group)
		}
	}
	for _, g := range groups {
		t := api.Trouble{Key: "revocations/" + string(g), Severity: api.Warning, Subject: "Group " + string(g), Link: "/config"}
		switch review := a.revocationReview(g); {
		case len(review.Items) > 0:
			t.Text = "has lost " + words.Plural(len(review.Items), "revocation") + " in a restore"
		case a.awaitsNodes(g):
			t.Text = "may lack revocations until its nodes have reconnected after the restore"
			out = append(out, t)
			continue
		default:
			continue
		}
		t.Text += ": see `binnacle revocation review --group " + string(g) + "`"
		out = append(out, t)
	}
	return out
}
