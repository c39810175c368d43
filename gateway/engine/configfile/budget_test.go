package configfile

import (
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

var smallLimits = limits{time: time.Hour, heap: 32 << 20, value: 1 << 20}

func renderWithin(l limits, text string) (string, error) {
	none := func(string) (string, error) { return "", nil }
	out, err := render(api.Sources{Main: "main", Files: map[string]string{"main": text}}, functions(none, none), l)
	return string(out), err
}

// runaways has templates that would take all memory, with their refusals.
var runaways = map[string]string{
	`{{ $s := "x" }}{{ range until 99 }}{{ $s = print $s $s }}{{ end }}`:                                "would exceed 1 MiB",
	`{{ $s := "xxxx" }}` + strings.Repeat(`{{ $s = b64enc $s }}`, 200):                                  "would exceed 1 MiB",
	`{{ "xxxx"` + strings.Repeat(" | b64enc", 200) + ` }}`:                                              "would exceed 1 MiB",
	`{{ list` + strings.Repeat(` (repeat 99999 "0123456789")`, 200) + ` }}`:                             "holds more than 32 MiB",
	`{{ printf (repeat 99999 "%[1]s") (repeat 99999 "x") }}`:                                            "would exceed 1 MiB",
	`{{ $l := list 1 }}{{ range until 99 }}{{ $l = concat $l $l }}{{ end }}`:                            "holds more than 32 MiB",
	`{{ $l := list 1 }}{{ range until 99 }}{{ $l = list $l $l }}{{ end }}{{ $l }}`:                      "would exceed 1 MiB",
	`{{ $l := list 1 }}{{ range until 99 }}{{ $l = list $l $l }}{{ end }}{{ toJson $l }}`:               "would exceed 1 MiB",
	`{{ $d := dict }}{{ $_ := set $d "self" $d }}{{ deepCopy $d }}`:                                     "would exceed 1 MiB",
	`{{ nindent 9000000000 "x" }}`:                                                                      "would exceed 1 MiB",
	`{{ randAlpha 9000000000 }}`:                                                                        "would exceed 1 MiB",
	`{{ $s := repeat 99999 "x" }}{{ replace "x" $s $s }}`:                                               "would exceed 1 MiB",
	`{{ $s := repeat 99999 "x" }}{{ regexReplaceAll "." $s $s }}`:                                       "would exceed 1 MiB",
	`{{ $s := repeat 99999 "x" }}{{ wrapWith 1 $s $s }}`:                                                "would exceed 1 MiB",
	`{{ join (repeat 99999 "x") (until 99999) }}`:                                                       "would exceed 1 MiB",
	`{{ define "a" }}{{ template "a" (b64enc .) }}{{ end }}{{ template "a" "xxxx" }}`:                   "would exceed 1 MiB",
	`{{ if true }}{{ with 1 }}{{ range 99999999 }}{{ repeat 9999 "xxxxx" }}{{ end }}{{ end }}{{ end }}`: "exceeds 16 MiB",
}

func TestARunawayTemplateIsEnded(t *testing.T) {
	for text, want := range runaways {
		within := smallLimits
		if strings.HasPrefix(want, "exceeds") { // The buffer of the result is on the heap too.
			within.heap = renderLimits.heap
		}
		runtime.GC() // The budget bounds the growth of the heap, so the garbage of the case before would add to it.
		if _, err := renderWithin(within, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.90s: got %.200v; want %q", text, err, want)
		}
	}
	brief := limits{time: time.Millisecond, heap: renderLimits.heap, value: renderLimits.value}
	for _, text := range []string{
		`{{ range 9000000000000 }}{{ end }}`,
		`{{ range list }}{{ else }}{{ range until 99999 }}{{ range until 99999 }}{{ end }}{{ end }}{{ end }}`,
		`{{ define "a" }}{{ if . }}{{ template "a" (sub . 1) }}{{ template "a" (sub . 1) }}{{ end }}{{ end }}{{ template "a" 99 }}`,
	} {
		if _, err := renderWithin(brief, text); err == nil || !strings.Contains(err.Error(), "runs for more than 1ms") {
			t.Errorf("%.90s: got %v; want it to run out of time", text, err)
		}
	}
}

func TestLimitsChangeNoResult(t *testing.T) {
	for text, want := range map[string]string{
		`{{ indent 2 "a\nb" }}|{{ replace "a" "bc" "aa" }}|{{ regexReplaceAll "a(.)" "abac" "$1" }}`: "  a\n  b|bcbc|bc",
		`{{ join "," (list 1 nil "a") }}|{{ join "," nil }}|{{ toJson nil }}|{{ print }}`:            "1,a||null|",
		`{{ html "<" }}{{ js "<" }}{{ .none }}{{ quote .none }}`:                                     `&lt;\u003C<no value>`,
		`{{ range $i := 5 }}{{ if eq $i 1 }}{{ continue }}{{ end }}{{ $x := $i }}{{ $x }}{{ end }}`:  "0234",
		// Garbage does not count.
		`{{ $s := "" }}{{ range 200 }}{{ $s = repeat 99999 "12345" }}{{ end }}{{ len $s }}`: "499995",
	} {
		if got, err := renderWithin(smallLimits, text); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

// allocatedBy returns the bytes that the process allocates while f runs.
func allocatedBy(f func()) uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	before := sample[0].Value.Uint64()
	f()
	metrics.Read(sample)
	return sample[0].Value.Uint64() - before
}

// FuzzTemplate leaves the time to the fuzzer, which fails an input that takes ten seconds.
func FuzzTemplate(f *testing.F) {
	for text := range runaways {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		const most = 2 << 30 // with garbage
		within := smallLimits
		within.time = 50 * time.Millisecond
		if n := allocatedBy(func() { _, _ = renderWithin(within, text) }); n > most {
			t.Errorf("%q has allocated %d MiB", text, n>>20)
		}
	})
}
