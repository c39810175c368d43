// Package validate has the gateway's own program judge a configuration before any node
// sees it, in a child process with limits on time and memory.
package validate

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Validator checks configurations. It is safe for concurrent use.
type Validator struct {
	gateway string
	builds  chan struct{} // held during a dry build: one may take a core and some 100 MB
}

// New returns a Validator that has the gateway's binary try builds. With an empty name
// no build is tried, and each check warns of that.
func New(gatewayBinary string) *Validator {
	return &Validator{gateway: gatewayBinary, builds: make(chan struct{}, 1)}
}

// Check returns the faults and warnings of a configuration in any supported format. err
// reports failures that are not the configuration's fault.
func (v *Validator) Check(ctx context.Context, text []byte) (faults, warnings []api.Fault, err error) {
	source, err := krakendfile.NewSource("", text)
	if err != nil {
		return err.(*krakendfile.Error).Faults, nil, nil //nolint:errorlint // its only type of error
	}
	if v.gateway == "" {
		f := krakendfile.Read(source, krakendfile.ToCheck)
		f.Sort()
		return f.Faults, append(f.Warnings, api.Fault{Stage: krakendfile.StageBuild, Message: "the trial build was skipped, because binnacle-gateway was not found next to the manager; set --gateway-binary"}), nil
	}
	select {
	case v.builds <- struct{}{}:
		defer func() { <-v.builds }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	return dryBuild(ctx, v.gateway, text)
}
