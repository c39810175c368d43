package agent

import (
	"errors"
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/control"
)

func TestMissingOf(t *testing.T) {
	f := func(err error, want string, wantCrash bool) {
		t.Helper()
		if got := missingOf(err); got != want || isCrash(err) != wantCrash {
			t.Errorf("%q: got %q and a crash %t; want %q and %t", err, got, isCrash(err), want, wantCrash)
		}
	}
	lacking := func(references ...string) error {
		return fmt.Errorf("prepare: %w", &missingError{errors.New("not set"), references})
	}
	f(lacking("${env:B}", "${env:A}", "${env:B}"), "${env:A} and ${env:B}", false)
	f(lacking("a", "b", "c", "d", "e"), "a, b, c and 2 more", false)
	f(errors.New("cannot be loaded: lstat /run/tls/key.pem: no such file or directory"), "/run/tls/key.pem", false)
	f(errors.New("open keys.json: permission denied"), "keys.json", false)
	f(errors.New(`[emerg] cannot load certificate "/etc/a.pem": BIO_new_file() failed (SSL: No such file or directory)`), "/etc/a.pem", false)
	f(&control.Error{Code: control.CodeRefused, Message: "jwk_url is empty"}, "", false)
	f(errors.New("worker: exit status 2: panic: index out of range"), "", true)
	f(errors.New("dial unix /state/worker.sock: connect: no such file or directory"), "", true)
}
