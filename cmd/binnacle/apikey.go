package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newAPIKey(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "apikey", Short: "Issue, list and revoke the API keys of a group's clients"}
	group := cmd.PersistentFlags().String("group", string(binnacle.DefaultGroup), "the `GROUP` whose nodes check the keys")
	cmd.AddCommand(newAPIKeyCreate(conn, group), newAPIKeyList(conn, group), newAPIKeyRevoke(conn, group))
	return cmd
}

func newAPIKeyCreate(conn *connection, group *string) *cobra.Command {
	var roles []string
	var life time.Duration
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Issue a key and print it; it is shown only once", Args: exactArgs(1),
		Long: `Create issues a key for the endpoints that have an auth/api-keys block. The manager keeps only its hash.
The key goes to standard output, and the nodes that accept it go to standard error.`,
		Example: "  binnacle apikey create acme --role user --expires-in 2160h",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			created, err := c.CreateAPIKey(ctx, binnacle.Group(*group), api.NewAPIKey{Name: args[0], Roles: roles, ExpiresIn: life.Seconds()}, confirmWait)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), created, func(w io.Writer) {
				printCoverage(cmd.ErrOrStderr(), "valid", created.Coverage)
				if created.ProtectsNothing {
					printf(cmd.ErrOrStderr(), "warning: keys protect nothing in group %s, because no endpoint asks for one; add auth/api-keys to each endpoint that needs it\n", *group)
				}
				printf(w, "%s\n", created.Secret)
			})
		}),
	}
	cmd.Flags().StringSliceVar(&roles, "role", nil, "a `ROLE` of the key; repeatable")
	cmd.Flags().DurationVar(&life, "expires-in", 0, "`DURATION` until the key expires; 0 means never")
	return cmd
}

func newAPIKeyList(conn *connection, group *string) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the issued keys and those of the group's revision, without their values", Args: noArgs,
		Example: "  binnacle apikey list --group edge",
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) (api.APIKeys, error) {
			return c.APIKeys(ctx, binnacle.Group(*group))
		}, func(w io.Writer, keys api.APIKeys) {
			printCoverage(w, "up to date", keys.Coverage)
			fmt.Fprintln(w, "\nNAME\tROLES\tSOURCE\tSTATE\tSINCE\tEXPIRES")
			for _, k := range keys.Items {
				source, state := "file", cmp.Or(k.State, api.APIKeyValid)
				if k.Issued {
					source = "issued"
				}
				if k.Revoked {
					state = api.APIKeyRevoked
				}
				printf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", k.Name, cmp.Or(strings.Join(k.Roles, ", "), dash), source, state, dateTime(k.Changed), dateTime(k.Expires))
			}
		}),
	}
}

func newAPIKeyRevoke(conn *connection, group *string) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "revoke [NAME]", Short: "Revoke a key permanently, by its name or its value", Args: maxArgs(1),
		Long:    "Revoke makes all nodes refuse a key, even one from a configuration file. A rollback does not restore the key.\n\n" + confirmHelp,
		Example: "  binnacle apikey revoke acme\n  binnacle apikey revoke --from-file leaked.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			var r api.APIKeyRevocation
			switch {
			case (file == "") == (len(args) == 0):
				return usageError{errors.New("want either the key's name or --from-file")}
			case file == "":
				r.Name = args[0]
			default:
				lines, err := readLines(cmd, file)
				if err != nil {
					return err
				}
				if len(lines) > 1 {
					return usageError{fmt.Errorf("%s has %d lines; want one key", file, len(lines))}
				}
				r.Secret = lines[0]
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				change, err := c.RevokeAPIKey(ctx, binnacle.Group(*group), r, confirmWait)
				if err != nil {
					return err
				}
				return conn.printChange(cmd, "revoked", change)
			})
		},
	}
	cmd.Flags().StringVar(&file, "from-file", "", "`FILE` with the key's value; - is standard input")
	return cmd
}
