//go:build drill

package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillStory watches the story of `make run` to its end.
func TestDrillStory(t *testing.T) {
	dir := t.TempDir()
	offset := 21000 + os.Getpid()%36*50 // as in TestDemo
	demo := start(t, "demo", "binnacle", "demo", "--story", "--dir", dir, "--port-offset", strconv.Itoa(offset))
	testkit.WaitFor(testkit.Within(t, 3*time.Minute), "the story ends", func() bool {
		out := demo.out.String()
		return strings.Contains(out, "That was the story") || strings.Contains(out, "The story stops here")
	})
	t.Log(demo.out.String())

	rest := demo.out.String()
	// The all-clear can come before or after the message about the rollout.
	if !regexp.MustCompile(`(?s)(RESOLVED|RECOVERED)[^\n]*again, after.*That was the story`).MatchString(rest) {
		t.Error("the story has ended without the all-clear of its fault")
	}
	for _, want := range []string{
		`CRITICAL default: .* requests to .* fail`, `http://\S+/incidents/1`, `oot cause in payments, at its call to Redis`,
		`Version 2.4.0 of backend payments was deployed`, `customers that it has hit: acme`, `waiting +for the overview`, `Caught: .*\n.*GET /search`,
		`A rollout of default failed\n.*its gate found`, `That was the story`,
	} {
		at := regexp.MustCompile(want).FindStringIndex(rest)
		if at == nil {
			t.Fatalf("the terminal lacks %q at its place", want)
		}
		rest = rest[at[1]:]
	}

	c := &cluster{t: t, base: fmt.Sprintf("http://127.0.0.1:%d", 9897+offset), dir: dir}
	client := must(api.NewClient(c.base, c.token("admin.token"), nil))
	testkit.WaitFor(testkit.Within(t, 3*time.Minute), "the demo is calm", func() error {
		if attention := must(client.Cluster(t.Context())).Health.Attention; len(attention) > 0 {
			return fmt.Errorf("%s %s", attention[0].Subject, attention[0].Text)
		}
		return nil
	})
}
