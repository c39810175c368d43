package gateway

import (
	"os"

	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
)

// PathChoices says for each endpoint of a configuration file without faults whether
// it takes the fast path.
func PathChoices(file string) ([]engine.PathChoice, error) {
	s, err := configfile.Read(file, os.Environ())
	if err != nil {
		return nil, err
	}
	return engine.PathChoices(s), nil
}
