package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newWhoami(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show the current manager and identity", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) (api.Me, error) {
			return c.Me(ctx)
		}, func(w io.Writer, me api.Me) {
			printf(w, "manager\t%s\nname\t%s\nrole\t%s\nrights\t%s\n", conn.managers.current(), me.Name, me.Role, cmp.Or(strings.Join(me.Rights, ", "), dash))
		}),
	}
}

func newLogin(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "login", Short: "Print a single-use browser login link; list and end browser sessions", Args: noArgs,
		Long: `Login prints a single-use login link for a browser. The session has your role, and ends when your token expires or is revoked.`,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) (api.LoginCode, error) {
			return c.LoginCode(ctx)
		}, func(w io.Writer, code api.LoginCode) {
			printf(w, "%s/login?code=%s\n", conn.managers.current(), code.Code)
		}),
	}
	list := &cobra.Command{
		Use: "list", Short: "List browser sessions", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Session, error) {
			return c.Sessions(ctx)
		}, func(w io.Writer, sessions []api.Session) {
			fmt.Fprintln(w, "ID\tNAME\tMAY\tTOKEN\tFROM\tSINCE\tUNTIL")
			for _, s := range sessions {
				printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", s.ID, s.Name, may(s.Role, s.Rights), cmp.Or(s.Token, dash),
					cmp.Or(s.Address, dash), s.Created.Local().Format(time.DateTime), s.Expires.Local().Format(time.DateTime))
			}
		}),
	}
	end := &cobra.Command{
		Use: "end SESSION", Short: "End a browser session", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.EndSession(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, result{"session": args[0]}, "%s is logged out\n", args[0])
		}),
	}
	cmd.AddCommand(list, end, newLoginSSO(conn))
	return cmd
}

func newDiscovery(conn *connection) *cobra.Command {
	var group, format string
	cmd := &cobra.Command{
		Use: "discovery", Short: "List the nodes that are published to load balancers", Args: noArgs,
		Long: `Discovery lists the ready nodes as load balancers see them. --format prints exactly what the
manager serves: http_sd for Prometheus and scripts, traefik for Traefik's HTTP provider.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := ""
			switch format {
			case "":
			case "http_sd", "traefik":
				path = "/v1/discovery/" + format
			default:
				return usageError{fmt.Errorf("--format %q: want http_sd or traefik", format)}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if path != "" {
					if group != "" {
						path += "?group=" + group
					}
					b, _, err := c.Do(ctx, http.MethodGet, path, nil)
					if err != nil {
						return err
					}
					return writeBody(cmd.OutOrStdout(), b)
				}
				all, err := c.Discovery(ctx)
				if err != nil {
					return err
				}
				list := []api.TargetGroup{}
				for _, t := range all {
					if group == "" || t.Labels["__meta_binnacle_group"] == group || t.Labels["group"] == group {
						list = append(list, t)
					}
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
					fmt.Fprintln(w, "TARGET\tLABELS")
					for _, t := range list {
						for _, addr := range t.Targets {
							printf(w, "%s\t%s\n", addr, strings.Trim(seriesName(t.Labels), "{}"))
						}
					}
				})
			})
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "only nodes of this `GROUP`")
	cmd.Flags().StringVar(&format, "format", "", "print the raw discovery response in this `FORMAT`: http_sd or traefik")
	return conn.watchable(cmd)
}

func newAPI(conn *connection) *cobra.Command {
	var body string
	cmd := &cobra.Command{
		Use:   "api METHOD PATH",
		Short: "Call any path of the manager's API with your token",
		Long: `Api sends one request and prints the response. JSON is indented, and anything else is printed unchanged.
Paths that end in /stream are followed, one event per line. docs/reference/api.md lists the paths.`,
		Example: "  binnacle api GET /v1/cluster\n  binnacle api GET /metrics\n  binnacle api POST /v1/groups/default/rollouts --body rollout.json",
		Args:    exactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			method, path := strings.ToUpper(args[0]), args[1]
			if !strings.HasPrefix(path, "/") {
				return usageError{fmt.Errorf("path %q: must begin with /, such as /v1/cluster", path)}
			}
			var b []byte
			if body != "" {
				var err error
				if b, err = readFile(cmd.InOrStdin(), body); err != nil {
					return err
				}
			}
			if method == http.MethodGet && strings.HasSuffix(path, "/stream") {
				client, err := conn.client()
				if err != nil {
					return err
				}
				return quietEnd(cmd, client.Stream(cmd.Context(), path, func(data []byte) error {
					_, err := printf(cmd.OutOrStdout(), "%s\n", data)
					return err
				}))
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				out, _, err := c.Do(ctx, method, path, b)
				if err != nil {
					return err
				}
				return writeBody(cmd.OutOrStdout(), out)
			})
		},
	}
	cmd.Flags().StringVar(&body, "body", "", "`FILE` to send, - for standard input")
	return cmd
}

// quietEnd treats Ctrl-C as the normal end of a command that runs until interrupted.
func quietEnd(cmd *cobra.Command, err error) error {
	if cmd.Context().Err() != nil {
		return nil
	}
	return err
}

// writeBody indents JSON and writes other content unchanged.
func writeBody(w io.Writer, b []byte) error {
	var out bytes.Buffer
	if json.Indent(&out, bytes.TrimSpace(b), "", "  ") == nil && out.Len() > 0 {
		_, err := printf(w, "%s\n", document(out.String()))
		return err
	}
	return show(w, b)
}

// completeTimeout limits how long shell completion waits.
const completeTimeout = 2 * time.Second

// completions sets up shell completion for names that come from the manager. Where it
// does not answer in time there are none.
func completions(root *cobra.Command, conn *connection) {
	names := func(list func(context.Context, *api.Client) ([]string, error)) cobra.CompletionFunc {
		return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			const no = cobra.ShellCompDirectiveNoFileComp
			client, err := conn.client()
			if err != nil || cmd.Args != nil && cmd.Args(cmd, append(args, "x")) != nil {
				return nil, no
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
			defer cancel()
			out, err := list(ctx, client)
			if err != nil {
				return nil, no
			}
			return out, no
		}
	}
	nodes := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		ns, err := c.Nodes(ctx)
		for _, n := range ns {
			out = append(out, cobra.CompletionWithDesc(n.Name, string(n.State)))
		}
		return out, err
	})
	backends := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		bs, err := c.Backends(ctx)
		for _, b := range bs {
			out = append(out, string(b.ID))
		}
		return out, err
	})
	rollouts := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		rs, err := c.Rollouts(ctx)
		for i := len(rs) - 1; i >= 0; i-- {
			out = append(out, cobra.CompletionWithDesc(rs[i].ID, string(rs[i].State)))
		}
		return out, err
	})
	groups := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		gs, err := c.Groups(ctx)
		for _, g := range gs {
			out = append(out, string(g.Name))
		}
		return out, err
	})
	tokens := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		ts, err := c.Tokens(ctx)
		for _, t := range ts {
			out = append(out, cobra.CompletionWithDesc(t.ID, t.Name))
		}
		return out, err
	})
	sessions := names(func(ctx context.Context, c *api.Client) (out []string, err error) {
		ss, err := c.Sessions(ctx)
		for _, s := range ss {
			out = append(out, cobra.CompletionWithDesc(s.ID, s.Name))
		}
		return out, err
	})
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil {
			switch _, arg, _ := strings.Cut(cmd.Use, " "); strings.Trim(arg, "[]") {
			case "NODE":
				cmd.ValidArgsFunction = nodes
			case "BACKEND":
				cmd.ValidArgsFunction = backends
			case "ROLLOUT":
				cmd.ValidArgsFunction = rollouts
			case "SESSION":
				cmd.ValidArgsFunction = sessions
			case "ID", "TOKEN":
				cmd.ValidArgsFunction = tokens
			case "":
				cmd.ValidArgsFunction = cobra.NoFileCompletions
			}
		}
		if cmd.Flags().Lookup("group") != nil {
			_ = cmd.RegisterFlagCompletionFunc("group", groups)
		}
		for _, c := range cmd.Commands() {
			walk(c)
		}
	}
	walk(root)
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.RegisterFlagCompletionFunc("context", completeContexts)
}

func completeContexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	c, err := readContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var out []string
	for name, t := range c.Contexts {
		out = append(out, cobra.CompletionWithDesc(name, t.Manager))
	}
	return out, cobra.ShellCompDirectiveNoFileComp
}

// backendID finds a backend by id, or by its host where that is clear. It returns "" if none has been called lately.
func backendID(ctx context.Context, c *api.Client, s string) (binnacle.BackendID, error) {
	bs, err := c.Backends(ctx)
	if err != nil {
		return "", err
	}
	var found []binnacle.BackendID
	for _, b := range bs {
		if string(b.ID) == s {
			return b.ID, nil
		}
		if b.Address == s {
			found = append(found, b.ID)
		}
	}
	switch len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	}
	return "", usageError{fmt.Errorf("%d backends match %q: specify one of %v", len(found), s, found)}
}
