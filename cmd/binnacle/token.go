package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newToken(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Create, list and revoke join tokens and API tokens"}
	var t api.NewToken
	var group string
	var expires time.Duration
	create := &cobra.Command{
		Use: "create", Short: "Create a token and print it; it is shown only once", Args: noArgs,
		Example: "  binnacle token create --group edge --uses 1 --expires-in 1h\n  binnacle token create --group edge --short-lived\n  binnacle token create --name ci --role operator --group edge\n  binnacle token create --name login --right jwt:revoke@edge",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t.ExpiresIn, t.Role = expires.Seconds(), strings.ToLower(t.Role)
			if t.Role != "" && !cmd.Flags().Changed("kind") {
				t.Kind = "api" // nodes have no role
			}
			if t.Role == "" && len(t.Rights) > 0 && !cmd.Flags().Changed("kind") {
				t.Kind, t.Role = "api", "nobody"
			}
			t.Group = binnacle.Group(group)
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				created, err := c.CreateToken(ctx, t)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), created, func(w io.Writer) { printf(w, "%s\n", created.Secret) })
			})
		},
	}
	f := create.Flags()
	f.StringVar(&t.Kind, "kind", "join", "`KIND`: join (enrolls nodes) or api (calls this API; the default with --role or --right)")
	f.StringVar(&t.Name, "name", "", "`NAME` shown in lists and as the author of changes")
	f.StringVar(&t.Role, "role", "", "`ROLE` of an API token: viewer, operator or admin")
	f.StringSliceVar(&t.Rights, "right", nil, "`RIGHT` to grant in addition to the role: traces:read, consumers:read, otlp:write, audit:read, deploys:record, jwt:revoke, jwt:revoke@GROUP, or operator@GROUP for one more group")
	f.StringVar(&group, "group", "", "`GROUP` that a join token enrolls nodes into, by default the group default; with --role operator, the only group that it may change")
	f.BoolVar(&t.AllGroups, "all-groups", false, "let a join token enroll nodes into any group, so that its holder can read all configurations")
	f.DurationVar(&expires, "expires-in", 0, "`DURATION` until the token expires; 0 means never")
	f.IntVar(&t.UsesMax, "uses", 0, "maximum `NUMBER` of nodes that may enroll with the token; 0 means no limit")
	f.BoolVar(&t.ShortLived, "short-lived", false, "forget its nodes soon after they leave or become unreachable, as for pods and autoscaled machines")
	list := &cobra.Command{
		Use: "list", Short: "List tokens, without their secrets", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Token, error) {
			return c.Tokens(ctx)
		}, func(w io.Writer, ts []api.Token) {
			fmt.Fprintln(w, "ID\tKIND\tNAME\tROLE\tGROUP\tUSES\tCREATED\tEXPIRES")
			for _, t := range ts {
				exp := "never"
				if !t.Expires.IsZero() {
					exp = t.Expires.Local().Format(time.DateTime)
				}
				kind := t.Kind
				if t.ShortLived {
					kind += " (short-lived)"
				}
				group := string(t.Group)
				if t.Kind == "join" && group == "" {
					group = "all groups"
				}
				uses := strconv.Itoa(t.Uses)
				if t.Declared {
					uses, exp = dash, "with its file"
				}
				printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", t.ID, kind, t.Name, may(t.Role, t.Rights), group, uses, t.Created.Local().Format(time.DateTime), exp)
			}
		}),
	}
	cmd.AddCommand(create, list, newTokenRevoke(conn), newTokenGenerate(conn))
	return cmd
}

// may says what a role and rights allow, such as "viewer, operator@edge".
func may(role string, rights []string) string {
	return strings.Join(append([]string{role}, rights...), ", ")
}

func newTokenRevoke(conn *connection) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "revoke TOKEN", Short: "Revoke a token, by its id or name", Args: exactArgs(1),
		Long: `Revoke invalidates a token immediately. Nodes that enrolled with a join token stay enrolled. Revoking an
API token also ends its browser sessions and login links. Revoking the last admin token requires
confirmation, or --yes.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			tokens, err := c.Tokens(ctx)
			if err != nil {
				return err
			}
			id, err := tokenID(tokens, args[0])
			if err != nil {
				return err
			}
			revoke := c.RevokeToken
			if yes {
				revoke = c.RevokeTokenConfirmed
			}
			err = revoke(ctx, id)
			var p *api.Problem
			if errors.As(err, &p) && p.Status == http.StatusConflict {
				loss, _, _ := strings.Cut(p.Detail, ": repeat the call")
				if err := confirm(cmd, loss+".\nRevoke it?"); err != nil {
					return err
				}
				err = c.RevokeTokenConfirmed(cmd.Context(), id)
			}
			if err != nil {
				return err
			}
			err = conn.done(cmd, result{"token": id}, "%s is revoked\n", args[0])
			for _, t := range createdWith(tokens, id) {
				if t.Expires.IsZero() || t.Expires.After(time.Now()) {
					printf(cmd.ErrOrStderr(), "The %s token %s (%s) was created with %s and stays valid.\n", t.Kind, t.ID, t.Name, t.CreatedBy)
				}
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "ask nothing")
	return cmd
}

// createdWith returns the tokens that descend from the token id. tokens are oldest first.
func createdWith(tokens []api.Token, id string) (found []api.Token) {
	makers := map[string]bool{id: true}
	for _, t := range tokens {
		if makers[t.CreatedBy] {
			makers[t.ID], found = true, append(found, t)
		}
	}
	return found
}

// tokenID finds a token by its id, or by its name where only one has it. A person's name
// may be given without "sso:".
func tokenID(tokens []api.Token, s string) (string, error) {
	var ids, people []string
	for _, t := range tokens {
		if t.ID == s {
			return s, nil
		}
		if t.Name == s {
			ids = append(ids, t.ID)
		} else if t.Name == "sso:"+s {
			people = append(people, t.ID)
		}
	}
	if len(ids) == 0 {
		ids = people
	}
	switch len(ids) {
	case 0:
		return "", usageError{fmt.Errorf("no token has the id or name %q: `binnacle token list` shows them", s)}
	case 1:
		return ids[0], nil
	}
	return "", usageError{fmt.Errorf("%d tokens have the name %q: specify one of the ids %s", len(ids), s, strings.Join(ids, " or "))}
}

// confirm asks a question on the terminal. Where nobody can answer it says which
// flag does.
func confirm(cmd *cobra.Command, question string) error {
	in, ok := cmd.InOrStdin().(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return usageError{fmt.Errorf("%s Confirm with --yes", question)}
	}
	printf(cmd.ErrOrStderr(), "%s [y/N] ", document(question))
	answer, err := bufio.NewReader(in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if a := strings.ToLower(strings.TrimSpace(answer)); a != "y" && a != "yes" {
		return errors.New("nothing was done")
	}
	return nil
}
