package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newEndpoint(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "endpoint", Short: "List, add, change and remove single endpoints",
		Long: `These commands work on the current revision of a group. Each change is validated and creates a new
revision, in which all other lines are unchanged. No node is changed without --rollout. METHOD may be
left out for GET.`,
	}
	cmd.AddCommand(newEndpointList(conn), newEndpointShow(conn), newEndpointAdd(conn), newEndpointSet(conn), newEndpointRemove(conn))
	return cmd
}

// endpointOf reads METHOD PATH, as two arguments or one, or a path alone.
func endpointOf(args []string) (method, path string) {
	name := strings.Join(args, " ")
	if strings.HasPrefix(name, "/") {
		return "GET", name
	}
	method, path, _ = strings.Cut(name, " ")
	return strings.ToUpper(method), path
}

func endpointArgs(cmd *cobra.Command, args []string) error {
	if _, path := endpointOf(args); !strings.HasPrefix(path, "/") || strings.Contains(path, " ") {
		return usageError{fmt.Errorf("want a method and a path, such as: %s GET '/users/{id}'", cmd.CommandPath())}
	}
	return nil
}

func newEndpointList(conn *connection) *cobra.Command {
	var group binnacle.Group
	cmd := &cobra.Command{
		Use: "list", Short: "List the endpoints with their traffic of the last minute", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			list, err := c.Endpoints(ctx, group)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), list.Items, func(w io.Writer) {
				fmt.Fprintln(w, "METHOD\tPATH\tREQUESTS\tERRORS\tP99\tLIMIT\tACCESS\tBACKENDS")
				for _, e := range list.Items {
					var backends []string
					for _, b := range e.Backends {
						backends = append(backends, strings.Join(b.Hosts, ",")+b.URLPattern)
					}
					printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", e.Method, e.Path, rate(e.Activity), ratio(e.Activity), p99(e.Activity),
						cmp.Or(e.RateLimit, dash), e.Access, strings.Join(backends, " "))
				}
			})
		}),
	}
	groupFlag(cmd, &group)
	return conn.watchable(cmd)
}

func newEndpointShow(conn *connection) *cobra.Command {
	var group binnacle.Group
	cmd := &cobra.Command{
		Use: "show METHOD PATH", Short: "Print one endpoint as it is written", Args: endpointArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			method, path := endpointOf(args)
			text, _, err := c.Endpoint(ctx, group, method, path)
			if err != nil {
				return err
			}
			if done, err := conn.encode(cmd.OutOrStdout(), json.RawMessage(text)); done {
				return err
			}
			_, err = printf(cmd.OutOrStdout(), "%s", document(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))))
			return err
		}),
	}
	groupFlag(cmd, &group)
	return cmd
}

func newEndpointAdd(conn *connection) *cobra.Command {
	var edit editFlags
	var fields endpointFlags
	cmd := &cobra.Command{
		Use: "add METHOD PATH", Short: "Add an endpoint", Args: endpointArgs,
		Example: `  binnacle endpoint add GET '/users/{id}' --backend 'http://users:8080/v1/users/{id}' \
    --rate-limit 100 --rollout steps`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if fields.file == "" && len(fields.backends) == 0 {
				return usageError{errors.New("an endpoint needs a backend: use --backend URL, or provide the whole endpoint with --file")}
			}
			method, path := endpointOf(args)
			text, err := fields.apply(cmd, []byte("{}"), path)
			if err != nil {
				return err
			}
			return edit.run(cmd, conn, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
				o.CreateOnly = true
				return c.PutEndpoint(ctx, edit.group, method, path, text, o)
			})
		},
	}
	fields.register(cmd)
	return edit.register(cmd)
}

func newEndpointSet(conn *connection) *cobra.Command {
	var edit editFlags
	var fields endpointFlags
	var patch string
	cmd := &cobra.Command{
		Use: "set METHOD PATH", Short: "Change an endpoint", Args: endpointArgs,
		Long: "Set changes only the settings that you specify. An empty value removes a setting.",
		Example: `  binnacle endpoint set GET /search --timeout 5s --rate-limit ''
  binnacle endpoint set GET /search --patch '{"output_encoding": "no-op"}'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if fields.given(cmd) == (patch != "") {
				return usageError{fmt.Errorf("specify the changes, either with flags or with --patch (see '%s --help')", cmd.CommandPath())}
			}
			method, path := endpointOf(args)
			return edit.run(cmd, conn, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
				if patch != "" {
					return c.PatchEndpoint(ctx, edit.group, method, path, []byte(patch), o)
				}
				text, etag, err := c.Endpoint(ctx, edit.group, method, path)
				if err == nil {
					text, err = fields.apply(cmd, text, path)
				}
				if err != nil {
					return api.Edited{}, err
				}
				o.IfMatch = etag
				return c.PutEndpoint(ctx, edit.group, method, path, text, o)
			})
		},
	}
	fields.register(cmd)
	cmd.Flags().StringVar(&patch, "patch", "", "a JSON Merge Patch or a JSON Patch of the endpoint (`JSON`)")
	return edit.register(cmd)
}

func newEndpointRemove(conn *connection) *cobra.Command {
	var edit editFlags
	return edit.register(&cobra.Command{
		Use: "remove METHOD PATH", Short: "Remove an endpoint", Args: endpointArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			method, path := endpointOf(args)
			return edit.run(cmd, conn, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
				return c.RemoveEndpoint(ctx, edit.group, method, path, o)
			})
		},
	})
}
