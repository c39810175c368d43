package validate

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// renderOutput has room for the 16 MiB that a template may render to, in base64.
const renderOutput = 24 << 20

// Render has the gateway render a flexible configuration, within the bounds of a dry
// build. sources is an api.Sources as JSON. err reports failures that are not their
// fault.
func (v *Validator) Render(ctx context.Context, sources []byte) (config []byte, faults []api.Fault, err error) {
	if v.gateway == "" {
		return nil, []api.Fault{{Stage: krakendfile.StageBuild, Message: "the manager needs binnacle-gateway to render templates: set --gateway-binary"}}, nil
	}
	select {
	case v.builds <- struct{}{}:
		defer func() { <-v.builds }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	said, err := job{"rendering", []string{"render"}, renderOutput, buildWithin}.run(ctx, v.gateway, sources)
	return said.Config, said.Faults, err
}
