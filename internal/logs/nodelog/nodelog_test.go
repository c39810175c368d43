package nodelog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

var start = time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)

func lineAt(after time.Duration, message string) api.LogLine {
	return api.LogLine{First: start.Add(after), Last: start.Add(after), Count: 1, Level: api.LogWarning, Source: Worker, Message: message}
}

func summary(lines []api.LogLine) (out []string) {
	for _, l := range lines {
		out = append(out, fmt.Sprintf("%d %s %s", l.Count, l.Level, l.Message))
	}
	return out
}

func TestTee(t *testing.T) {
	var out bytes.Buffer
	c := NewCapture(Worker)
	log := c.Tee(slog.New(slog.NewTextHandler(&out, nil))).With("component", "broker", "host", "b")
	log.Info("started")
	log.Warn("away", "err", errors.New(`dial "x": refused`), "try", 1)
	log.Warn("away", "err", errors.New(`dial "x": refused`), "try", 1)
	log.Error("gave up")
	Note(log, slog.LevelError, "gave up")
	want := []string{`2 warning away err="dial "x": refused" try=1 host=b`, `2 error gave up host=b`}
	if got := summary(c.Take()); !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
	if lines := strings.Count(out.String(), "\n"); lines != 4 || len(c.Take()) != 0 {
		t.Errorf("the log has %d lines; want all 4, and none to be taken twice", lines)
	}
}

func TestCaptureIsBounded(t *testing.T) {
	c := NewCapture(Worker)
	for i := range 1000 {
		c.add(start, api.LogWarning, fmt.Sprint("request ", i))
	}
	c.add(start, api.LogError, "long "+strings.Repeat("secret", maxRaw))
	want := []string{"950 warning " + overflow, "1 error long…"}
	if got := summary(c.Take()); !slices.Equal(got[maxCaptured:], want) {
		t.Errorf("after %d lines: got %.100q; want %q", maxCaptured, got[maxCaptured:], want)
	}
}

func TestLevelOf(t *testing.T) {
	for line, want := range map[string]string{
		"2026/01/31 10:00:00 KRAKEND ERROR: [ENDPOINT: /a] invalid status code": api.LogError,
		"\x1b[33m[KRAKEND] 2026/01/31 - 10:00:00.000 ▶ WARNING\x1b[0m no key":   api.LogWarning,
		`{"time":"2026-01-31T10:00:00Z","level":"warn","msg":"slow"}`:           api.LogWarning,
		`time=2026-01-31T10:00:00Z level=ERROR msg=down`:                        api.LogError,
		"2026/01/31 10:00:00 [emerg] 7#7: bind() failed":                        api.LogError,
		"panic: nil map\n": api.LogError,
		"2026/01/31 10:00:00 KRAKEND INFO: no error so far":                            "",
		`[GIN] 2026/01/31 - 10:00:00 | 404 | 1µs | 10.0.0.1 | GET "/a error b"`:        "",
		`10.0.0.1 - - [31/Jan/2026:10:00:00 +0000] "GET /error?x=error HTTP/1.1" 200 `: "",
	} {
		if got := levelOf([]byte(line)); got != want {
			t.Errorf("levelOf(%q): got %q; want %q", line, got, want)
		}
	}
}

func TestFold(t *testing.T) {
	var b Buffer
	for _, l := range []api.LogLine{
		lineAt(0, "10:00:00.1 read tcp 10.0.0.1:40001->10.0.0.2:80: reset"),
		lineAt(time.Second, "10:00:01.7 read tcp 10.0.0.1:40001->10.0.0.3:80: reset"),
		lineAt(time.Minute, "10:01:00.2 read tcp 10.0.0.1:40002->10.0.0.2:80: reset"),
		lineAt(time.Hour, "11:00:00.3 read tcp 10.0.0.1:40003->10.0.0.2:80: reset"),
		lineAt(time.Hour, `Get "http://10.0.0.2/users/7"`),
		lineAt(time.Hour, `Get "http://10.0.0.2/users/81"`),
		lineAt(time.Hour, `Get "http://11.0.0.2/users/81"`),
		lineAt(2*time.Hour, "a\x1b[2J\nb\u202e\xff"),
	} {
		b.Fold([]api.LogLine{l})
	}
	want := []string{
		"1 warning 10:00:01.7 read tcp 10.0.0.1:40001->10.0.0.3:80: reset",
		"2 warning 10:00:00.1 read tcp 10.0.0.1:40001->10.0.0.2:80: reset",
		"1 warning 11:00:00.3 read tcp 10.0.0.1:40003->10.0.0.2:80: reset",
		`2 warning Get "http://10.0.0.2/users/7"`,
		`1 warning Get "http://11.0.0.2/users/81"`,
		`1 warning a\u001b[2J\nb\u202e\xff`,
	}
	if got := summary(b.Lines()); !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestFloodSparesOtherLines(t *testing.T) {
	var b Buffer
	b.Fold([]api.LogLine{lineAt(0, "the disk is full")})
	var flood []api.LogLine
	for i := range 1000 {
		flood = append(flood, lineAt(time.Duration(i+1), fmt.Sprintf("[ENDPOINT: /users/{id}] Get http://users/u%d: EOF", i)))
	}
	for report := range slices.Chunk(flood, 20) {
		b.Fold(report)
	}
	lines := b.Lines()
	if lines[0].Message != "the disk is full" || !strings.Contains(lines[len(lines)-1].Message, "/u999") || len(lines) > MaxBytes/lineOverhead {
		t.Errorf("got %d lines, from %q to %q; want the first and the newest", len(lines), lines[0].Message, lines[len(lines)-1].Message)
	}
}

func TestMergeKeepsTheNewerVersion(t *testing.T) {
	older := lineAt(0, "away")
	newer := older
	newer.Last, newer.Count = start.Add(time.Minute), 5
	var b Buffer
	for _, l := range []api.LogLine{older, newer, older, newer} {
		b.Merge([]api.LogLine{l}, MaxBytes)
	}
	if got := b.Lines(); !slices.Equal(got, []api.LogLine{newer}) {
		t.Errorf("got %v; want %v", got, newer)
	}
}

// FuzzMerge wants whatever a node sends to end up bounded, printable and encodable.
func FuzzMerge(f *testing.F) {
	f.Add(`[{"first":"2026-01-31T10:00:00+02:00","last":"2026-01-31T10:00:00Z","level":"\u001b","message":"a\n` + strings.Repeat("ä", maxMessage) + `"}]`)
	f.Add(`[{"first":"9999-12-31T23:00:00-02:00","last":"2026-01-31T10:00:00Z"}]`)
	f.Fuzz(func(t *testing.T, body string) {
		var sent []api.LogLine
		if json.Unmarshal([]byte(body), &sent) != nil {
			return
		}
		var b Buffer
		b.Merge(sent, MaxBytes)
		lines := b.Lines()
		for _, l := range lines {
			if text := l.Level + l.Source + l.Message; len(l.Message) > maxMessage || text != binnacle.Line(text) || clean(l) != l {
				t.Errorf("kept %+v", l)
			}
		}
		if _, err := json.Marshal(lines); err != nil {
			t.Error(err)
		}
	})
}

// BenchmarkTee is what capturing adds to a warning that is logged for every request.
func BenchmarkTee(b *testing.B) {
	h := teeHandler{Handler: slog.DiscardHandler, capture: NewCapture(Worker)}
	r := slog.NewRecord(start, slog.LevelWarn, `[ENDPOINT: /users/:id] Get "http://users:8080/7": dial tcp 10.0.0.2:8080: connect: connection refused`, 0)
	b.ReportAllocs()
	for b.Loop() {
		h.Handle(b.Context(), r)
	}
}
