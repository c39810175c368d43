package alerting

import (
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// deployPhrases is the length of the sentence about the deploy of a backend.
const deployPhrases = 5

// BackendDeployPhrases returns the sentence with which the change of an episode names the deploy of a backend.
// It begins with a space.
func BackendDeployPhrases(d api.BackendDeploy) []api.Phrase {
	// This has room for the hash of a commit.
	const maxVersionBytes = 40

	what := fmt.Sprintf("Version %s of backend %s", words.Clip(d.Version, maxVersionBytes), d.Backend)
	link := fmt.Sprint("/deploys/", d.ID)
	verb, doubt := " was deployed at ", ", which may be a coincidence."
	if d.Traces == api.TracesAwaited {
		verb, doubt = " was recorded at ", ", and not seen in traces."
	}
	phrases := [deployPhrases]api.Phrase{{Text: " "}, {Text: what, Link: link}, {Text: verb}, {Time: d.Started}, {Text: doubt}}
	return phrases[:]
}

// CutBackendDeploy divides the change of an episode before that sentence. id is that of the deploy, or 0 without one.
func CutBackendDeploy(change []api.Phrase, id uint64) (rest, deploy []api.Phrase) {
	if id == 0 {
		return change, nil
	}
	i := max(len(change)-deployPhrases, 0)
	return change[:i], change[i:]
}
