package main

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// filled returns the flags of run and the log, for a file and variables.
func filled(t *testing.T, file string, env map[string]string) (*pflag.FlagSet, string) {
	t.Helper()
	if err := os.WriteFile("manager.yaml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := newRun(io.Discard).Flags()
	empty, err := fillFlags(flags, "manager.yaml", func(name string) (string, bool) {
		value, ok := env[name]
		return value, ok
	})
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	empty.report(slog.New(slog.NewTextHandler(&log, nil)))
	return flags, log.String()
}

func TestEmptyVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(flag, file, value, want, wantLevel string) {
		t.Helper()
		name := "BINNACLE_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		flags, log := filled(t, file, map[string]string{name: value})
		if got := strings.Trim(flags.Lookup(flag).Value.String(), "[]"); got != want {
			t.Errorf("%s=%q with the file %q: got %q; want %q", name, value, file, got, want)
		}
		isLogged := strings.Contains(log, "level="+wantLevel) && strings.Contains(log, name)
		if isLogged != (wantLevel != "") {
			t.Errorf("%s=%q with the file %q: got the log %q; want the level %q", name, value, file, log, wantLevel)
		}
	}
	for _, flag := range receiverFlags {
		f(flag, flag+": from-file", "", "from-file", "INFO")
	}
	f("alert-webhook", "", " , ", "", "INFO")
	f("otlp-grpc-addr", "", "", "", "")
	f("otlp-grpc-addr", "otlp-grpc-addr:", "", "", "")
	f("otlp-grpc-addr", "otlp-grpc-addr: :1", "", "", "WARN")
	f("alert-heartbeat-url", "alert-heartbeat-url: http://watchdog", "", "", "WARN")
}

func TestListsInVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a,b.url", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(flag, value string, want ...string) {
		t.Helper()
		name := "BINNACLE_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		flags, _ := filled(t, "", map[string]string{name: value})
		if got := flags.Lookup(flag).Value.(pflag.SliceValue).GetSlice(); !slices.Equal(got, want) {
			t.Errorf("%s=%q: got %q; want %q", name, value, got, want)
		}
	}
	f("alert-webhook", "slack=http://a/1,json=http://b/2", "slack=http://a/1", "json=http://b/2")
	f("alert-webhook", "http://a?x=1, Teams=https://b,HTTP://c", "http://a?x=1", "Teams=https://b", "HTTP://c")
	f("alert-webhook", ",http://a,,http://b,", "http://a", "http://b")
	f("alert-webhook", "http://a/1,2?tags=x,json=y", "http://a/1,2?tags=x,json=y")
	f("alert-webhook", "http://a?actions=view,url=https://b", "http://a?actions=view,url=https://b")
	f("alert-webhook", "http://a,slak=https://b", "http://a", "slak=https://b")
	f("alertmanager-url", "http://a:9093,http://b:9093", "http://a:9093", "http://b:9093")
	f("alert-webhook-file", "slack=a,b.url", "slack=a,b.url")
	f("alert-webhook-file", "c.url, slack=a,b.url,teams=d.url,", "c.url", "slack=a,b.url", "teams=d.url")
	f("alert-webhook-file", "https://a/1,secret", "https://a/1,secret")
	f("alert-pagerduty-key-file", "one.key,two.key", "one.key", "two.key")
}

// FuzzLists checks that splitting loses nothing but separators.
func FuzzLists(f *testing.F) {
	f.Add("slack=http://a/1,2?x=y,url=http://b, json=https://c,")
	f.Add("slack=a,b.url,,c")
	withoutSeparators := strings.NewReplacer(",", "", " ", "", "\t", "", "\r", "", "\n", "").Replace
	f.Fuzz(func(t *testing.T, list string) {
		for _, items := range [][]string{splitURLs(list), splitFiles(list)} {
			isWhole := withoutSeparators(strings.Join(items, "")) == withoutSeparators(list)
			if !isWhole || slices.Contains(items, "") {
				t.Errorf("%q was split into %q", list, items)
			}
		}
	})
}
