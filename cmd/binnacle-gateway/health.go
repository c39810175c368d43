package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/internal/healthfile"
)

const defaultHealthURL = "http://127.0.0.1:8080/__health"

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Exit with 0 if the gateway is ready and 1 if not, for container health checks",
		Long: `Health asks the gateway's health endpoint. Without --url and BINNACLE_HEALTH_URL, it finds a gateway that
runs with the same BINNACLE_HEALTH_FILE, as in the image. It then follows that gateway's port, TLS and health
path, and does not verify its certificate.`,
		Args: noArgs,
	}
	url := cmd.Flags().String("url", "", "`URL` of the health endpoint (default $BINNACLE_HEALTH_URL, or "+defaultHealthURL+")")
	dir := cmd.Flags().String("state-dir", "", "check instead that the node with this state `DIR` has received its group's revision, for startup probes")
	required := cmd.Flags().Bool("require-revision", false, "with --state-dir, also fail while the group has no revision")
	container := cmd.Flags().Bool("container", false, "exit with 1 for any failure, because Docker reserves the code 2")
	output := cli.AddOutput(cmd)
	cmd.MarkFlagsMutuallyExclusive("url", "state-dir")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), 3*time.Second)
		defer cancel()
		status := "ready"
		switch {
		case *required && *dir == "":
			err = usageError{errors.New("--require-revision needs --state-dir")}
		case *required:
			err = agent.CheckRevision(ctx, *dir)
		case *dir != "":
			err = agent.CheckStarted(ctx, *dir)
		default:
			status, err = checkServing(ctx, cmp.Or(*url, os.Getenv("BINNACLE_HEALTH_URL")))
		}
		if err != nil && *container {
			err = errors.New(err.Error()) // Only the kind of an error chooses another exit code.
		}
		if err != nil {
			return cmp.Or(output.Print(cmd, map[string]any{"ready": false, "error": err.Error()}, ""), err)
		}
		return output.Print(cmd, map[string]any{"ready": true, "status": status}, "%s\n", status)
	}
	return cmd
}

// checkServing asks url, or without one the gateway of this container, or else the default address.
func checkServing(ctx context.Context, url string) (status string, err error) {
	if url == "" {
		status, err = healthfile.Check(ctx)
		if !errors.Is(err, healthfile.ErrNotPublished) {
			return status, err
		}
	}
	return "ready", checkHealth(ctx, cmp.Or(url, defaultHealthURL))
}

func checkHealth(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return usageError{fmt.Errorf("--url: %w", err)}
	}
	// A proxy in the environment is meant for backends, so this client has none.
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", req.URL.Redacted(), resp.Status)
	}
	return nil
}
