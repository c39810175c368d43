package redact

import (
	"strings"
	"testing"
)

func FuzzCallError(f *testing.F) {
	m := New(Secrets{References: map[string]string{"vendor-key": "${env:KEY}"}})
	for text, want := range map[string]string{
		`Get "http://a/users/7": EOF`:                      `Get "http://a/users/7": EOF`,
		`[GET /?a={{.A}}&k=abc]: http://a/?a=7&b=&abc`:     `[GET /?a={{.A}}&k=REDACTED]: http://a/?a=REDACTED&b=&REDACTED`,
		`Get "http://u:p@a/?k=vendor-key": EOF`:            `Get "http://REDACTED@a/?k=${env:KEY}": EOF`,
		`http://a/bot1:AAHdqTcvCH1vGWJxfSeofSAs0K5P/send`:  `http://a/bot1:REDACTED/send`,
		"http://a\nResponse: {\"client_secret\": \"abc\"}": "http://a\nResponse: {\"client_secret\": \"REDACTED\"}",
	} {
		f.Add(text)
		if got := m.CallError(text); got != want {
			f.Errorf("CallError(%q): got %q; want %q", text, got, want)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := m.CallError(text + " http://a/?k=heron"); strings.HasSuffix(got, "heron") {
			t.Errorf("after %q: got %q", text, got)
		}
	})
}
