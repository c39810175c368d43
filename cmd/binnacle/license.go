package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
	"github.com/binnacle-project/binnacle/licensing"
)

func newLicense(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "license", Short: "Show, install, issue and inspect licenses", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) (api.License, error) {
			return c.License(ctx)
		}, printLicense),
	}
	cmd.AddCommand(newLicenseKeygen(conn), newLicenseIssue(conn), newLicenseInspect(conn), newLicenseInstall(conn), newLicenseSimulate(conn))
	return cmd
}

func printLicense(w io.Writer, l api.License) {
	printf(w, "plan\t%s\t%s\n", l.Plan, l.State)
	printf(w, "customer\t%s\n", l.Customer)
	printf(w, "issuer\t%s\n", l.Issuer)
	printf(w, "seats\t%d of %s\n", l.SeatsUsed, seats(l.Seats))
	if l.OverSeats > 0 {
		printf(w, "over seats\t%d: these nodes keep their leases until they expire, and get new ones only when seats are free\n", l.OverSeats)
	}
	printf(w, "expires\t%s\n", when(l.Expires))
	if l.Left != nil && l.Grace > 0 {
		printf(w, "grace\t%s after that\n", seconds(l.Grace))
	}
	if !l.LimitsBegin.IsZero() {
		printf(w, "limits begin\t%s, unless it is renewed\n", when(l.LimitsBegin))
	}
	if !l.RenewalBegins.IsZero() {
		printf(w, "renewal begins\t%s\n", when(l.RenewalBegins))
	}
	printf(w, "leases\t%d valid, %d in warning, %d at the fallback rate; a lease lasts %s without a manager\n", l.Leases[licensing.LeaseValid], l.Leases[licensing.LeaseWarning], l.Leases[licensing.LeaseFallen], seconds(l.LeaseLife))
	printf(w, "fallback\t%s\n", fallback(l.FallbackRate))
	if l.Problem != "" {
		printf(w, "problem\t%s\n", l.Problem)
	}
}

func seats(n int) string {
	if n == 0 {
		return "unlimited"
	}
	return fmt.Sprint(n)
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func when(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	days := int(time.Until(t).Hours() / 24)
	return fmt.Sprintf("%s (%d days)", t.Local().Format(time.DateTime), days)
}

func fallback(r *float64) string {
	if r == nil {
		return "no limit after a lease expires"
	}
	return fmt.Sprintf("%s requests/s per node after a lease expires", words.Number(*r, 6))
}

func newLicenseKeygen(conn *connection) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "keygen",
		Short: "Generate an issuer key pair: --out signs licenses, and the .pub file is for the managers' --license-keys",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if out == "" {
				return usageError{errors.New("--out is missing: name the file for the private key")}
			}
			if _, err := os.Stat(out); !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("%s exists: an issuer key is never overwritten", out)
			}
			key, err := licensing.GenerateIssuer()
			if err != nil {
				return err
			}
			if err := licensing.WriteIssuerKey(out, key); err != nil {
				return err
			}
			if err := os.WriteFile(out+".pub", key.Public().PEM(), 0o644); err != nil {
				return err
			}
			return conn.done(cmd, result{"private_key_file": out, "public_key_file": out + ".pub", "key_id": key.Public().ID()}, "%s signs licenses: keep it offline\n%s.pub verifies them: give it to managers with --license-keys\nkey id %s\n", out, out, key.Public().ID())
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "`FILE` for the private key, mode 0600")
	return cmd
}

func newLicenseIssue(conn *connection) *cobra.Command {
	var c licensing.Claims
	var keyFile, out string
	var expiresIn, notBeforeIn time.Duration
	var rate float64
	cmd := &cobra.Command{
		Use:   "issue",
		Short: "Sign a license",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if keyFile == "" {
				return usageError{errors.New("--key is missing: name the issuer's private key (`binnacle license keygen` makes one)")}
			}
			key, err := licensing.ReadIssuerKey(keyFile)
			if err != nil {
				return err
			}
			now := time.Now()
			if expiresIn > 0 {
				c.Expires = now.Add(expiresIn)
			}
			if notBeforeIn > 0 {
				c.NotBefore = now.Add(notBeforeIn)
			}
			if rate >= 0 {
				c.FallbackRate = &rate
			}
			token, err := licensing.Issue(key, c)
			if err != nil {
				return err
			}
			if out == "" || out == "-" {
				return conn.done(cmd, result{"license": token}, "%s\n", token)
			}
			if err := os.WriteFile(out, []byte(token+"\n"), 0o644); err != nil {
				return err
			}
			return conn.done(cmd, result{"file": out, "license": token}, "%s: plan %s for %s, %s seats, expires %s\n", out, c.Plan, c.Customer, seats(c.Seats), when(c.Expires))
		},
	}
	f := cmd.Flags()
	f.StringVar(&keyFile, "key", "", "`FILE` with the issuer's private key")
	f.StringVar(&out, "out", "-", "`FILE` for the license, - for standard output")
	f.StringVar(&c.Issuer, "issuer", "", "`NAME` of the issuer")
	f.StringVar(&c.Customer, "customer", "", "`NAME` of the holder")
	f.StringVar(&c.Plan, "plan", "team", "`NAME` of the plan")
	f.StringVar(&c.Cluster, "cluster", "", "bind the license to the cluster with this key `FINGERPRINT`; empty allows any cluster")
	f.IntVar(&c.Seats, "seats", 0, "how many nodes may run, 0 for unlimited (`NUMBER`)")
	f.StringSliceVar(&c.Features, "feature", nil, "a `FEATURE` that the license grants; repeatable")
	f.DurationVar(&expiresIn, "expires-in", 365*24*time.Hour, "`DURATION` until the license expires; 0 means never")
	f.DurationVar(&notBeforeIn, "not-before-in", 0, "`DURATION` until the license becomes valid")
	f.DurationVar(&c.Grace, "grace", 7*24*time.Hour, "grace period after the license expires (`DURATION`)")
	f.Float64Var(&rate, "fallback-rate", licensing.DefaultFallbackRate, "requests per second allowed on a node whose lease has expired; negative means no limit (`NUMBER`)")
	return cmd
}

func newLicenseInspect(conn *connection) *cobra.Command {
	var keys, cluster string
	cmd := &cobra.Command{
		Use:   "inspect FILE",
		Short: "Show the contents of a license; with --keys, verify it",
		Args:  exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := readFile(cmd.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			token := strings.TrimSpace(string(textfile.Decode(b)))
			l, err := licensing.InspectLicense(token)
			if err != nil {
				return err
			}
			out := conn.progress(cmd)
			w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
			printf(w, "license\t%s\nissuer\t%s (key %s)\ncustomer\t%s\nplan\t%s\nseats\t%s\nfeatures\t%s\nissued\t%s\nexpires\t%s\ngrace\t%v\nfallback\t%s\n",
				l.ID, l.Issuer, l.KeyID, l.Customer, l.Plan, seats(l.Seats), strings.Join(l.Features, ", "), l.Issued.Local().Format(time.DateTime), when(l.Expires), l.Grace, fallback(l.FallbackRate))
			if l.Cluster != "" {
				printf(w, "cluster\tonly %s\n", l.Cluster)
			}
			if err := w.Flush(); err != nil {
				return err
			}
			if keys == "" {
				fmt.Fprintln(out, "\nsignature not checked: name the issuer's public key with --keys")
			} else {
				pub, err := licensing.ReadIssuerPublicKeys(keys)
				if err != nil {
					return err
				}
				holder := cluster
				if holder == "" {
					holder = l.Cluster // shown above; not the question here
				}
				if _, err := licensing.ParseLicense(token, pub, holder, time.Now()); err != nil {
					return fmt.Errorf("%s: %w", args[0], err)
				}
				fmt.Fprintln(out, "\nvalid: signed by a key of", keys)
			}
			if done, err := conn.encode(cmd.OutOrStdout(), inspected(l, keys != "")); done {
				return err
			}
			fmt.Fprintln(out, "\nPlans:")
			w = tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
			fmt.Fprintln(w, "PLAN\tSEATS\tENDS\tGOSSIP\tREMOTE CONFIG\tRATE\tWHEN")
			for _, p := range licensing.Plans {
				printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", p.Name, p.Seats, p.Ends, yes(p.Gossip), yes(p.RemoteConfig), p.Rate, p.When)
			}
			return w.Flush()
		},
	}
	cmd.Flags().StringVar(&keys, "keys", "", "`FILE` with issuer public keys to check the signature against")
	cmd.Flags().StringVar(&cluster, "cluster", "", "`FINGERPRINT` of the cluster key to check the binding against")
	return cmd
}

func newLicenseInstall(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "install FILE",
		Short: "Install a license without a restart",
		Args:  exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := readFile(cmd.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				l, err := c.InstallLicense(ctx, strings.TrimSpace(string(textfile.Decode(b))))
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), l, func(w io.Writer) { printLicense(w, l) })
			})
		},
	}
}

// inspected is the JSON of license inspect.
func inspected(l licensing.License, verified bool) result {
	r := result{
		"id": l.ID, "issuer": l.Issuer, "key_id": l.KeyID, "customer": l.Customer, "plan": l.Plan, "seats": l.Seats, "features": l.Features,
		"cluster": l.Cluster, "issued": l.Issued, "grace": l.Grace.Seconds(), "fallback_rate": l.FallbackRate, "verified": verified,
	}
	if !l.Expires.IsZero() {
		r["expires"] = l.Expires
	}
	return r
}
