package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

const (
	// confirmWait is how long a change of a credential list waits for the nodes.
	confirmWait = 5 * time.Second
	// maxValuesFile has room for a full list of the longest values.
	maxValuesFile = 64 << 20
	// batchBytes keeps a request below 1 MiB, even if every byte is escaped.
	batchBytes = 160 << 10

	confirmHelp = `It waits up to five seconds for the nodes, and names those that have not confirmed. The exit code is
then 1, but the change is stored, and such nodes get it as soon as they can.`
)

func newRevocation(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "revocation", Short: "Revoke the JWTs of clients on all nodes of a group"}
	group := cmd.PersistentFlags().String("group", string(binnacle.DefaultGroup), "the `GROUP` whose nodes refuse the tokens")
	cmd.AddCommand(newRevocationAdd(conn, group), newRevocationList(conn, group), newRevocationReview(conn, group), newRevocationLift(conn, group))
	return cmd
}

func newRevocationAdd(conn *connection, group *string) *cobra.Command {
	var file valuesFile
	var jwtFile string
	var life time.Duration
	cmd := &cobra.Command{
		Use: "add CLAIM [VALUE...]", Short: "Revoke all tokens whose claim has one of the values", Args: cobra.ArbitraryArgs,
		Long: `Add makes every endpoint with auth/validator refuse the tokens whose CLAIM has one of the values.
The revocation must last until those tokens have expired: give --expires-in, or --jwt.

` + confirmHelp,
		Example: `  binnacle revocation add jti 5f0c2a --expires-in 1h
  binnacle revocation add sub alice --expires-in 24h --group edge
  binnacle revocation add jti --from-file ids.txt --expires-in 24h
  binnacle revocation add sub --from-file users.csv --column user_id --expires-in 24h
  binnacle revocation add jti --jwt stolen.jwt`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 0 || len(args) == 1 && file.name == "" && jwtFile == "" {
				return usageError{fmt.Errorf("want a claim and its values, --from-file or --jwt (see '%s --help')", cmd.CommandPath())}
			}
			r := api.NewRevocations{Claim: args[0], ExpiresIn: life.Seconds()}
			if r.Values, err = file.appendTo(cmd, args[1:]); err != nil {
				return err
			}
			if jwtFile != "" {
				if len(r.Values) > 0 {
					return usageError{errors.New("--jwt cannot be combined with other values")}
				}
				if r, err = revocationOfTokens(cmd, jwtFile, r); err != nil {
					return err
				}
			}
			if r.ExpiresIn == 0 && r.Expires.IsZero() {
				return usageError{errors.New("give --expires-in: the time until the last of these tokens expires")}
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			change, err := revokeInBatches(cmd.Context(), client, binnacle.Group(*group), r)
			if err != nil {
				return err
			}
			return conn.printChange(cmd, "revoked", change)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&life, "expires-in", 0, "how long the revocation lasts (`DURATION`); it must outlast the tokens that it revokes")
	file.register(f)
	f.StringVar(&jwtFile, "jwt", "", "`FILE` with one whole token per line, from which value and expiry are read; - is standard input")
	return cmd
}

// readText returns a file in UTF-8 or UTF-16 that is not empty.
func readText(cmd *cobra.Command, file string) (string, error) {
	in := cmd.InOrStdin()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	text, err := textfile.ReadAll(textfile.NewReader(in), file, maxValuesFile)
	if err != nil {
		return "", usageError{err}
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return "", usageError{fmt.Errorf("%s is empty", file)}
	}
	return string(text), nil
}

// readLines returns the lines of a file as readText reads it, trimmed and without the empty ones.
func readLines(cmd *cobra.Command, file string) (lines []string, _ error) {
	text, err := readText(cmd, file)
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines, err
}

// revocationOfTokens fills in r from the tokens in a file. It does not verify them.
func revocationOfTokens(cmd *cobra.Command, file string, r api.NewRevocations) (api.NewRevocations, error) {
	tokens, err := readLines(cmd, file)
	for i, token := range tokens {
		value, expires, err := claimOf(token, r.Claim)
		if err == nil && expires.IsZero() && r.ExpiresIn == 0 {
			err = errors.New("it has no exp claim, so --expires-in is required")
		}
		if err != nil {
			return r, usageError{fmt.Errorf("token %d of %s: %w", i+1, file, err)}
		}
		r.Values = append(r.Values, value)
		if r.ExpiresIn == 0 && expires.After(r.Expires) {
			r.Expires = expires
		}
	}
	return r, err
}

// claimOf returns a claim and the expiry of a JWT. Its errors do not quote the token.
func claimOf(token, claim string) (value string, expires time.Time, err error) {
	parts := strings.Split(strings.TrimPrefix(token, "Bearer "), ".")
	var claims map[string]json.RawMessage
	if len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
		_ = json.Unmarshal(payload, &claims) // claims stays nil
	}
	if claims == nil {
		return "", expires, errors.New("it is not a signed JWT")
	}
	var number json.Number
	if json.Unmarshal(claims[claim], &value) != nil && json.Unmarshal(claims[claim], &number) == nil {
		value = number.String()
	}
	if value == "" {
		return "", expires, fmt.Errorf("it has no claim %q with a string or a number", claim)
	}
	var exp float64
	if json.Unmarshal(claims["exp"], &exp) == nil && exp > 0 {
		expires = time.Unix(int64(min(exp+1, 1e11)), 0).UTC() // JSON ends with the year 9999
	}
	return value, expires, nil
}

// revokeInBatches sends r in as many requests as it needs. Nodes apply changes in order, so it
// waits only for the last one.
func revokeInBatches(ctx context.Context, c *api.Client, g binnacle.Group, r api.NewRevocations) (api.CredentialChange, error) {
	send := func(values []string, wait time.Duration) (api.CredentialChange, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		batch := r
		batch.Values = values
		return c.RevokeJWTs(ctx, g, batch, wait)
	}
	var newest []string // the last batch that changed the list
	changed := 0
	for done := 0; ; {
		end := done
		for size := 0; end < len(r.Values) && size < batchBytes; end++ {
			size += len(r.Values[end]) + 1
		}
		wait, last := time.Duration(0), end == len(r.Values)
		if last {
			wait = confirmWait
		}
		change, err := send(r.Values[done:end], wait)
		if p, ok := errors.AsType[*api.Problem](err); ok && done > 0 {
			p.Detail = fmt.Sprintf("the first %d of %d values are revoked. Of the next %d: %s", done, len(r.Values), end-done, p.Detail)
		}
		if err != nil {
			return change, err
		}
		changed += change.Changed
		if last && change.Changed == 0 && newest != nil {
			change, err = send(newest, wait)
		}
		if last {
			change.Changed = changed
			return change, err
		}
		if change.Changed > 0 {
			newest = r.Values[done:end]
		}
		done = end
	}
}

// printChange prints on how many nodes a change holds. It fails unless that is all of them.
func (c *connection) printChange(cmd *cobra.Command, verb string, change api.CredentialChange) error {
	if change.Warning != "" {
		printf(cmd.ErrOrStderr(), "warning: %s\n", change.Warning)
	}
	if err := c.print(cmd.OutOrStdout(), change, func(w io.Writer) { printCoverage(w, verb, change.Coverage) }); err != nil {
		return err
	}
	if change.Coverage.Confirmed < change.Coverage.Nodes {
		return errors.New("the change is stored, but not every node has confirmed it")
	}
	return nil
}

func printCoverage(w io.Writer, what string, c api.Coverage) {
	printf(w, "%s on %v\n", what, c)
	for _, n := range c.Missing {
		printf(w, "  not on %s: %s\n", n.Name, n.Cause)
	}
	if more := c.Nodes - c.Confirmed - len(c.Missing); more > 0 {
		printf(w, "  and not on %d more\n", more)
	}
}

func newRevocationList(conn *connection, group *string) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use: "list [CLAIM [VALUE]]", Short: "List the newest revocations, and the nodes that lack them", Args: maxArgs(2),
		Example: "  binnacle revocation list\n  binnacle revocation list sub alice",
		RunE: func(cmd *cobra.Command, args []string) error {
			filter := append(args, "", "")
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				list, err := c.Revocations(ctx, binnacle.Group(*group), filter[0], filter[1], limit)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
					printf(w, "showing %d of %d revocations; the limit is %d\n", len(list.Items), list.Total, list.Limit)
					if len(list.Items) == 0 {
						return
					}
					printCoverage(w, "the newest is revoked", list.Coverage)
					fmt.Fprintln(w, "\nCLAIM\tVALUE\tREVOKED\tEXPIRES\tNODES")
					for _, r := range list.Items {
						printf(w, "%s\t%s\t%s\t%s\t%d of %d\n", r.Claim, r.Value, dateTime(r.Revoked), dateTime(r.Expires), r.Confirmed, list.Coverage.Nodes)
					}
				})
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most this `NUMBER`, up to 1000")
	return conn.watchable(cmd)
}

func newRevocationReview(conn *connection, group *string) *cobra.Command {
	var accept, dismiss bool
	cmd := &cobra.Command{
		Use: "review", Short: "Decide on the revocations that a restore has lost", Args: exactArgs(0),
		Long: `After a restore, nodes return the revocations of JWTs and API keys that the manager has lost. Those
with a valid signature apply again by themselves. Review lists the others, which a node could have
made up. Either flag ends the warning about them.`,
		Example: "  binnacle revocation review\n  binnacle revocation review --accept",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if accept && dismiss {
				return usageError{errors.New("give either --accept or --dismiss")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				g := binnacle.Group(*group)
				switch {
				case accept:
					change, err := c.DecideRevocationReview(ctx, g, api.ReviewDecision{Decision: api.ReviewAccept}, confirmWait)
					if err != nil {
						return err
					}
					return conn.printChange(cmd, fmt.Sprintf("accepted %d, revoked", change.Changed), change)
				case dismiss:
					change, err := c.DecideRevocationReview(ctx, g, api.ReviewDecision{Decision: api.ReviewDismiss}, 0)
					if err != nil {
						return err
					}
					return conn.print(cmd.OutOrStdout(), change, func(w io.Writer) { printf(w, "dismissed %d\n", change.Changed) })
				}
				review, err := c.RevocationReview(ctx, g)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), review, func(w io.Writer) { printReview(w, review) })
			})
		},
	}
	cmd.Flags().BoolVar(&accept, "accept", false, "revoke all that is listed")
	cmd.Flags().BoolVar(&dismiss, "dismiss", false, "revoke nothing of what is listed")
	return cmd
}

func printReview(w io.Writer, review api.RevocationReview) {
	if len(review.Items) == 0 {
		fmt.Fprintln(w, "no revocation needs a decision")
		return
	}
	fmt.Fprintln(w, "CLAIM\tVALUE\tAPI KEY\tREVOKED\tEXPIRES")
	for _, r := range review.Items {
		printf(w, "%s\t%s\t%s\t%s\t%s\n", cmp.Or(r.Claim, dash), cmp.Or(r.Value, dash), cmp.Or(r.Key, dash), dateTime(r.Revoked), dateTime(r.Expires))
	}
}

// dateTime formats t in local time, or returns a dash for the zero time.
func dateTime(t time.Time) string {
	if t.IsZero() {
		return dash
	}
	return t.Local().Format(time.DateTime)
}
