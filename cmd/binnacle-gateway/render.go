package main

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// newRender is the command that a manager runs after an edit of templates, within
// bounds of time and memory.
func newRender() *cobra.Command {
	return &cobra.Command{
		Use: "render", Short: "Render the sources of a revision from standard input", Hidden: true, Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := textfile.ReadAll(cmd.InOrStdin(), "the standard input", krakendfile.MaxBytes)
			if err != nil {
				return usageError{err}
			}
			var sources api.Sources
			if err := json.Unmarshal(text, &sources); err != nil {
				return usageError{err}
			}
			var out struct {
				report
				Config []byte `json:"config"`
			}
			var fault *api.Fault
			if out.Config, fault = configfile.RenderSources(sources); fault != nil {
				out.Faults = []api.Fault{*fault}
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(out)
		},
	}
}
