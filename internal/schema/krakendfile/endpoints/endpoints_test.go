package endpoints

import (
	"errors"
	"fmt"
	"testing"
)

const two = `{"Endpoints": [{"endpoint": "a", "x":1.0}, {"endpoint": "/a", "method": "post"}]}`

func TestPut(t *testing.T) {
	f := func(config, method, path, endpoint, want string, wantErr error) {
		t.Helper()
		d, err := Parse([]byte(config))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d.Put(NewName(method, path), []byte(endpoint)); string(got) != want || !errors.Is(err, wantErr) {
			t.Errorf("put %s as %s %s: got %s, %v; want %s, %v", endpoint, method, path, got, err, want, wantErr)
		}
	}
	f(`{"version": 3}`, "put", "b", `{"x":null}`, `{"version": 3, "endpoints": [{"endpoint": "/b", "method": "PUT", "x": null}]}`, nil)
	f(two, "", "/a", `{"x":1,"endpoint":"/b"}`, `{"Endpoints": [{"endpoint": "/b", "x":1.0}, {"endpoint": "/a", "method": "post"}]}`, nil)
	f(two, "GET", "/a", `{"method":"POST"}`, "", ErrExists)
	f(two, "GET", "/b", `{"endpoint":"/c"}`, "", ErrNotFound)
	f(two, "GET", "/a", `[]`, "", ErrNotObject)
	f(two, "GET", "/a", `null`, "", ErrNotObject)
}

func TestSummaries(t *testing.T) {
	got, err := Summaries([]byte(`{"host": "http://h", "timeout": "3s", "endpoints": [{"endpoint": "/a", "backend": [{"url_pattern": "/b"}], "extra_config": {
		"qos/ratelimit/router": {"max_rate": 100, "client_max_rate": 0.5, "every": "1m"},
		"github.com/devopsfaith/krakend-jose/validator": {"roles": ["admin", "ops"]}}}]}`))
	if want := "[{GET /a [{[http://h] /b}] 3s 100/m, 0.5/m per client token, roles admin ops <nil>}]"; fmt.Sprint(got) != want || err != nil {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
}

func FuzzPut(f *testing.F) {
	f.Add([]byte(two), []byte(`{"timeout": "1s"}`))
	f.Fuzz(func(t *testing.T, config, endpoint []byte) {
		d, err := Parse(config)
		if err != nil {
			return
		}
		if out, err := d.Put(NewName("", "/a"), endpoint); err == nil {
			_, _ = Summaries(out) // it must not panic
			if _, err := (&Document{out, d.list, []Name{{}}}).Get(Name{}); err != nil {
				t.Fatalf("%s has no endpoint: %v", out, err)
			}
		}
	})
}
