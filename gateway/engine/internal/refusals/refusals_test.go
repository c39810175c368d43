package refusals

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestWrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var result error
		dials := 0
		dial := Wrap(func(context.Context, string, string) (net.Conn, error) {
			dials++
			return nil, result
		})
		f := func(what, addr string, calls, wantDials int, want error) {
			t.Helper()
			dials = 0
			for range calls {
				if _, err := dial(t.Context(), "tcp", addr); !errors.Is(err, want) {
					t.Fatalf("%s: got %v; want %v", what, err, want)
				}
			}
			if dials != wantDials {
				t.Errorf("%s: got %d dials; want %d", what, dials, wantDials)
			}
		}
		result = syscall.ECONNREFUSED
		f("down", "a:80", 1000, minRefusals, result)
		f("another address", "b:80", 2, 2, result)
		testkit.Step(pause)
		f("still down", "a:80", 1000, 1, result)
		testkit.Step(pause)
		result = nil
		f("back", "a:80", 2, 2, nil)
		result = syscall.ECONNREFUSED
		f("down again", "a:80", 2, 2, result)
		result = syscall.ETIMEDOUT
		f("another error", "a:80", 1000, 1000, result)
	})
}
