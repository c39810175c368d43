package access

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// reservedNames are the authors of what no token has done.
var reservedNames = []string{"manager", anonymous}

// CheckName refuses a new token of either kind whose name would hide who has acted. A live token may have the same
// name if it allows the same, as during a rotation. joinTokens are all those of that kind.
func (a *Access) CheckName(n api.NewToken, joinTokens []api.Token) error {
	isNamesake := func(name string) bool { return strings.EqualFold(strings.TrimSpace(n.Name), strings.TrimSpace(name)) }
	if slices.ContainsFunc(reservedNames, isNamesake) {
		return badRequest(fmt.Sprintf("the name %q is reserved, because events and the audit log give it to what no token has done: choose another", n.Name))
	}
	asked := api.Token{Kind: n.Kind}
	if n.Kind == "api" {
		role, rights, err := grants(n)
		if err != nil {
			return err
		}
		asked.Role, asked.Rights = role.String(), rights
	}
	for _, t := range append(a.List(), joinTokens...) {
		isLive := (t.Expires.IsZero() || time.Now().Before(t.Expires)) && (t.UsesMax == 0 || t.Uses < t.UsesMax)
		if t.Name != "" && isNamesake(t.Name) && isLive && powersOf(t) != powersOf(asked) {
			return &api.Problem{Title: http.StatusText(http.StatusConflict), Status: http.StatusConflict, Detail: fmt.Sprintf(
				"the token %s has the name %q and is %s, but the new one would be %s: choose another name, or revoke that token first",
				t.ID, t.Name, powersOf(t), powersOf(asked))}
		}
	}
	return nil
}

// powersOf says what a token allows. It is the same for tokens with the same role and rights.
func powersOf(t api.Token) string {
	if t.Kind != "api" {
		return "a join token"
	}
	rights := slices.Compact(slices.Sorted(slices.Values(t.Rights)))
	return "an API token (" + strings.Join(append([]string{t.Role}, rights...), ", ") + ")"
}
