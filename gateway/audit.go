package gateway

import (
	"fmt"
	"os"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/advice"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Audit says what a configuration that runs could do better.
func Audit(file string) ([]advice.Recommendation, error) {
	f, err := read(file)
	if err != nil {
		return nil, err
	}
	if len(f.Faults) > 0 {
		return nil, fmt.Errorf("%s has errors; run `binnacle-gateway check -c %s` to list them", file, file)
	}
	return advice.Of(f.Config), nil
}

// Endpoints returns what a configuration serves; of one with faults, what is left
// without them.
func Endpoints(file string) ([]*config.EndpointConfig, error) {
	f, err := read(file)
	if err != nil {
		return nil, err
	}
	return f.Config.Endpoints, nil
}

func read(file string) (*krakendfile.File, error) {
	s, err := configfile.Read(file, os.Environ())
	if err != nil {
		return nil, err
	}
	return krakendfile.Read(s, krakendfile.ToCheck), nil
}
