package alerting

import (
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// The sentence about the deploy of a backend has deployPhrases, and ends with coincidence.
const deployPhrases, coincidence = 5, ", which may be a coincidence."

// BackendDeployPhrases returns the sentence with which the change of an episode names the deploy of a backend.
// It begins with a space.
func BackendDeployPhrases(d api.BackendDeploy) []api.Phrase {
	// This has room for the hash of a commit.
	const maxVersionBytes = 40

	what := fmt.Sprintf("Version %s of backend %s", words.Clip(d.Version, maxVersionBytes), d.Backend)
	link := fmt.Sprint("/deploys/", d.ID)
	phrases := [deployPhrases]api.Phrase{{Text: " "}, {Text: what, Link: link}, {Text: " was deployed at "}, {Time: d.Started}, {Text: coincidence}}
	return phrases[:]
}

// CutBackendDeploy divides the change of an episode before that sentence. It goes by the words, because a manager of
// version 0.9 keeps those and drops the deploy's id.
func CutBackendDeploy(change []api.Phrase) (rest, deploy []api.Phrase) {
	i := len(change) - deployPhrases
	if i < 0 || change[len(change)-1].Text != coincidence {
		return change, nil
	}
	return change[:i], change[i:]
}
