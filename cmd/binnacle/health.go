package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/internal/healthfile"
)

// containerHealthTimeout is shorter than that of the images' checks, so that Docker records the reason of a failure.
const containerHealthTimeout = 4 * time.Second

func newHealth(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "health", Short: "Check whether the manager is ready (exit code 0: ready, 3: starting or stopping, 5: unreachable)", Args: noArgs,
		Long: `Health needs no token. It exits with 0 if the manager is ready, with 3 while that starts or stops, and with 5
if it is unreachable.

With --container, any failure exits with 1, as Docker expects. The command then asks the manager that runs
with the same BINNACLE_HEALTH_FILE, if there is one, as in the image. It follows that manager's port and TLS,
and does not verify its certificate.`,
	}
	container := cmd.Flags().Bool("container", false, "check the manager of this container, and exit with 0 or 1")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		check := conn.checkReady
		if *container {
			check = conn.checkContainer
		}
		if err := check(cmd.Context()); err != nil {
			return err
		}
		return conn.print(cmd.OutOrStdout(), map[string]string{"status": "ready"}, func(w io.Writer) { fmt.Fprintln(w, "ready") })
	}
	return cmd
}

// checkReady asks the manager of the flags. It reads no token, whose file a restored manager may lack.
func (c *connection) checkReady(ctx context.Context) error {
	t, err := c.target()
	if err != nil {
		return err
	}
	client, err := c.connect(t, "")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return client.Ready(ctx)
}

// checkContainer asks the manager of this container. All of its errors lead to exitFailed.
func (c *connection) checkContainer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, containerHealthTimeout)
	defer cancel()
	_, err := healthfile.Check(ctx)
	if errors.Is(err, healthfile.ErrNotPublished) {
		err = c.checkReady(ctx)
	}
	if err != nil {
		return fmt.Errorf("the manager is not ready: %s", err.Error())
	}
	return nil
}
