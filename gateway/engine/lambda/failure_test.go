package lambda

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
)

// TestFailures lets the first call of a POST fail, and all later ones succeed.
func TestFailures(t *testing.T) {
	setenv(t)
	lose := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for name, c := range map[string]struct {
		fail     func(http.ResponseWriter)
		retries  *int
		repeated bool
	}{
		"the function throws": {fail: func(w http.ResponseWriter) {
			w.Header().Set("X-Amz-Function-Error", "Unhandled")
			fmt.Fprint(w, `{"stackTrace": ["private.py"]}`)
		}},
		"the response is lost":    {fail: lose},
		"max_retries asks for it": {fail: lose, retries: new(1), repeated: true},
		"the call is throttled": {repeated: true, fail: func(w http.ResponseWriter) {
			w.Header().Set("X-Amzn-Errortype", "TooManyRequestsException")
			w.WriteHeader(http.StatusTooManyRequests)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if calls.Add(1) == 1 {
					c.fail(w)
					return
				}
				fmt.Fprint(w, "{}")
			}))
			defer mock.Close()
			f, err := New(t.Context(), Config{FunctionName: "f", Region: "eu-west-1", Endpoint: mock.URL, MaxRetries: c.retries}, proxy.NewEntityFormatter(&config.Backend{}))
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.Call(t.Context(), &proxy.Request{Method: http.MethodPost})
			if (err == nil) != c.repeated || (calls.Load() > 1) != c.repeated || strings.Contains(fmt.Sprint(err), "private") {
				t.Errorf("got %v after %d calls; want repeated = %t", err, calls.Load(), c.repeated)
			}
		})
	}
}

const numbers = `{"a":[9007199254740993,{"b":0.12345678901234567890123}],"c":1.5,"d":1e999}`

func TestNumbersKeepTheirDigits(t *testing.T) {
	data, err := decode([]byte(numbers))
	if got, _ := json.Marshal(data); string(got) != numbers {
		t.Errorf("got %s, %v; want %s", got, err, numbers)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(numbers))
	f.Fuzz(func(t *testing.T, payload []byte) {
		data, _ := decode(payload)
		if _, err := json.Marshal(data); err != nil {
			t.Error(err)
		}
	})
}
