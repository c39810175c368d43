package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// defaultManager is asked when neither flag nor environment nor context name
// another.
const defaultManager = "http://127.0.0.1:9897"

// connection holds the flags that every command talking to a manager has.
type connection struct {
	context                    string
	manager, tokenFile, caFile string
	output                     string
	noColor                    bool
	// watch is the period of --watch, for the commands that have the flag.
	watch time.Duration
	// managers is the transport of the last client.
	managers *failover
}

func (c *connection) register(f *pflag.FlagSet) {
	f.StringVar(&c.context, "context", "", "`NAME` of the context to use (BINNACLE_CONTEXT; see `binnacle context`)")
	f.StringVar(&c.manager, "manager", "", "address of the manager's API, or those of a group separated by commas (`URL`; BINNACLE_MANAGER; default "+defaultManager+")")
	f.StringVar(&c.tokenFile, "token-file", "", "`FILE` with the API token (BINNACLE_TOKEN_FILE); the token itself can be set in BINNACLE_TOKEN")
	f.StringVar(&c.caFile, "ca-file", "", "PEM `FILE` with the CA certificate of an HTTPS manager, such as the ca.pem of --tls=auto (BINNACLE_CA_FILE)")
	f.StringVarP(&c.output, "output", "o", "table", "output as `FORMAT`: table, json or yaml")
	f.BoolVar(&c.noColor, "no-color", false, "disable colors (NO_COLOR); they are always off if the output is not a terminal")
}

// target is a command's manager and credentials, resolved from flags, environment and
// context file.
type target struct {
	Manager   string `yaml:"manager"`
	TokenFile string `yaml:"token_file,omitempty"`
	CAFile    string `yaml:"ca_file,omitempty"`
}

// target finds the manager: a flag beats the environment, which beats the
// context. Where another manager is named than the context's, the context's
// token is not sent there.
func (c *connection) target() (target, error) {
	var t target
	name := cmp.Or(c.context, os.Getenv("BINNACLE_CONTEXT"))
	manager := cmp.Or(c.manager, os.Getenv("BINNACLE_MANAGER"))
	if name != "" || manager == "" {
		file, err := readContexts()
		if err != nil {
			return t, err
		}
		if name == "" {
			name = file.Current
		}
		if name != "" {
			found, ok := file.Contexts[name]
			if !ok {
				return t, usageError{fmt.Errorf("there is no context %q: `binnacle context list` lists the contexts, and `binnacle context add` creates one", name)}
			}
			t = found
		}
	}
	if manager != "" && manager != t.Manager {
		t = target{Manager: manager}
	}
	t.Manager = cmp.Or(t.Manager, defaultManager)
	t.TokenFile = cmp.Or(c.tokenFile, os.Getenv("BINNACLE_TOKEN_FILE"), t.TokenFile)
	t.CAFile = cmp.Or(c.caFile, os.Getenv("BINNACLE_CA_FILE"), t.CAFile)
	return t, nil
}

// client returns a client for the flags.
func (c *connection) client() (*api.Client, error) {
	t, token, err := c.credentials()
	if err != nil {
		return nil, err
	}
	return c.connect(t, token)
}

func (c *connection) checkOutput() error {
	if c.output != "table" && c.output != "json" && c.output != "yaml" {
		return usageError{fmt.Errorf("--output %q: want table, json or yaml", c.output)}
	}
	return nil
}

// credentials returns the target of the flags, and its token.
func (c *connection) credentials() (target, string, error) {
	t, err := c.target()
	if err != nil {
		return target{}, "", err
	}
	token := os.Getenv("BINNACLE_TOKEN")
	if t.TokenFile != "" {
		if token, err = declared.ReadText(t.TokenFile); err != nil {
			return target{}, "", usageError{fmt.Errorf("--token-file: %w", fileowner.ExplainToPerson(err))}
		}
		if token == "" {
			return target{}, "", usageError{fmt.Errorf("--token-file: %s is empty: want a file with one token", t.TokenFile)}
		}
	}
	return t, token, nil
}

// connect returns a client of t's managers. token may be empty.
func (c *connection) connect(t target, token string) (*api.Client, error) {
	hc, err := trusting(t.CAFile)
	if err != nil {
		return nil, usageError{fmt.Errorf("--ca-file: %w", err)}
	}
	if c.managers, err = newFailover(t.Manager, hc); err != nil {
		return nil, err
	}
	c.managers.next = &versionCheck{next: c.managers.next, managers: c.managers.managers}
	return api.NewClient(c.managers.current(), token, warningOfStale(&http.Client{Transport: c.managers}, os.Stderr))
}

// trusting returns an HTTP client that trusts the authorities in a PEM file and
// no others, or nil for no file.
func trusting(caFile string) (*http.Client, error) {
	if caFile == "" {
		return nil, nil
	}
	b, err := textfile.Read(caFile)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return nil, fmt.Errorf("%s contains no PEM certificate", caFile)
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	return &http.Client{Transport: t}, nil
}

// callTimeout bounds one call of the API.
const callTimeout = 30 * time.Second

// call runs f with a client and a bounded context.
func (c *connection) call(cmd *cobra.Command, f func(ctx context.Context, client *api.Client) error) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	if c.watch != 0 {
		return c.repeat(cmd, client, f)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
	defer cancel()
	return f(ctx, client)
}

// runFunc is the RunE of a command.
type runFunc = func(cmd *cobra.Command, args []string) error

// calling makes a command that connects and runs f.
func (c *connection) calling(f func(ctx context.Context, client *api.Client, cmd *cobra.Command, args []string) error) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		return c.call(cmd, func(ctx context.Context, client *api.Client) error { return f(ctx, client, cmd, args) })
	}
}

// printing makes a command that connects, calls get, and prints the result as JSON, YAML or a table.
func printing[T any](c *connection, get func(ctx context.Context, client *api.Client, args []string) (T, error), table func(io.Writer, T)) runFunc {
	return c.calling(func(ctx context.Context, client *api.Client, cmd *cobra.Command, args []string) error {
		v, err := get(ctx, client, args)
		if err != nil {
			return err
		}
		return c.print(cmd.OutOrStdout(), v, func(w io.Writer) { table(w, v) })
	})
}

// minWatch is the shortest --watch period, so that a typo cannot overload the manager.
const minWatch = 200 * time.Millisecond

// watchable gives cmd the flag --watch, which repeats it.
func (c *connection) watchable(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	f.DurationVarP(&c.watch, "watch", "w", 0, "refresh the output every `PERIOD` (default 2s) until Ctrl-C")
	f.Lookup("watch").NoOptDefVal = "2s"
	return cmd
}

// repeat runs f repeatedly until the user interrupts it, which is not an error. A
// manager that is away for a moment does not end it.
func (c *connection) repeat(cmd *cobra.Command, client *api.Client, f func(context.Context, *api.Client) error) error {
	if c.watch < minWatch {
		return usageError{fmt.Errorf("--watch %v: want at least %v", c.watch, minWatch)}
	}
	out := cmd.OutOrStdout()
	tick := time.NewTicker(c.watch)
	defer tick.Stop()
	for first := true; ; first = false {
		if c.output == "table" {
			clearScreen(out, first)
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
		err := f(ctx, client)
		cancel()
		if cmd.Context().Err() != nil {
			return nil
		}
		if err != nil && (first || !errors.Is(err, api.ErrUnreachable)) {
			return err
		} else if err != nil {
			printf(cmd.ErrOrStderr(), "binnacle: %v; retrying\n", err)
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}
