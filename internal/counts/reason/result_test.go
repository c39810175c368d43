package reason

import "testing"

func TestResultIsWhatTheClientGot(t *testing.T) {
	f := func(r Reason, status int, want Kind) {
		t.Helper()
		if got := r.Result(status); got != want {
			t.Errorf("%s.Result(%d): got %s; want %s", r, status, got, want)
		}
	}
	f(BackendStatus, 404, ClientError)
	f(BackendStatus, 429, ClientError)
	f(Unknown, 409, ClientError)
	f(BackendStatus, 500, Failed)
	f(Incomplete, 200, Failed)
	f(KeysUnavailable, 401, Failed)
	f(RateLimit, 503, Rejected)
	f(NoRoute, 404, Rejected)
	f(ClientGaveUp, 499, Abandoned)
}
