//go:build e2e

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/rollout"
)

func TestDryBuild(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("SECRET_OF_THE_MANAGER", "x")
	b := open(t, statetest.Memory(t), nil, func(o *rollout.Options) { o.GatewayBinary = self })
	try := func(what, rest string) (api.CreatedRevision, string) {
		rev, err := b.CreateRevision(t.Context(), def, api.NewRevision{Config: config(1, fmt.Sprintf(`%s "test": %q,`, rest, what))})
		var p *api.Problem
		if errors.As(err, &p) {
			if what == "faults" && (len(p.Warnings) != 1 || p.Warnings[0].Message != "three") {
				t.Errorf("warnings of a refused configuration: %v", p.Warnings)
			}
			var out []string
			for _, f := range p.Faults {
				out = append(out, fmt.Sprintf("%s %d %s", f.Stage, f.Line, f.Message))
			}
			return rev, strings.Join(out, "\n")
		} else if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		return rev, ""
	}
	if rev, faults := try("good", ""); faults != "" || rev.Number != 1 || len(rev.Warnings) != 0 {
		t.Errorf("good: %+v, %s", rev, faults)
	}
	if rev, faults := try("warn", ""); faults != "" || len(rev.Warnings) != 1 {
		t.Errorf("warn: %+v, %s", rev, faults)
	}
	if _, faults := try("faults", ""); faults != "build 0 one\nbuild 0 two" { // that endpoint is none
		t.Errorf("faults: %s", faults)
	}
	if _, faults := try("panic", ""); !strings.Contains(faults, "exit status 2") {
		t.Errorf("panic: %s", faults)
	}
	if _, faults := try("env", `"port": 99,`); strings.Contains(faults, "SECRET") || !strings.Contains(faults, "GOMEMLIMIT") {
		t.Errorf("what the build sees: %s; want nothing of the manager's environment", faults)
	}
	if runtime.GOOS == "linux" {
		// The manager's watch, the kernel's limit or the deadline ends it, whichever comes first.
		if _, faults := try("memory", ""); !regexp.MustCompile(`the build (ran out of memory|ended with|did not end)`).MatchString(faults) {
			t.Errorf("memory: %.200s", faults)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err = b.CreateRevision(ctx, def, api.NewRevision{Config: config(1, `"test": "sleep",`)})
	if !errors.Is(err, context.DeadlineExceeded) { // a build that runs into its own limit is a fault instead
		t.Errorf("a build whose caller gave up: got %v; want %v", err, context.DeadlineExceeded)
	}
}
