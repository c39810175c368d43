package alerting

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// BackendDeployPhrases returns the sentence with which the change of an episode names the deploy of a backend.
// It begins with a space.
func BackendDeployPhrases(d api.BackendDeploy) []api.Phrase {
	// This has room for the hash of a commit.
	const maxVersionBytes = 40

	what := fmt.Sprintf("Version %s of backend %s", words.Clip(d.Version, maxVersionBytes), d.Backend)
	return []api.Phrase{
		{Text: " "}, {Text: what, Link: deployLink(d.ID)}, {Text: " was deployed at "}, {Time: d.Started}, {Text: ", which may be a coincidence."},
	}
}

// CutBackendDeploy divides the change of an episode before the sentence about the deploy of a backend with an id.
func CutBackendDeploy(change []api.Phrase, id uint64) (rest, deploy []api.Phrase) {
	i := slices.IndexFunc(change, func(p api.Phrase) bool { return id != 0 && p.Link == deployLink(id) })
	if i < 1 {
		return change, nil
	}
	return change[:i-1], change[i-1:]
}

func deployLink(id uint64) string { return fmt.Sprint("/deploys/", id) }
