package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestDefaultDurationsReadAsTyped(t *testing.T) {
	for d, want := range map[time.Duration]string{
		9600 * time.Hour: "400d", 36 * time.Hour: "36h", time.Minute: "1m", 90 * time.Second: "90s", 1500 * time.Millisecond: "1.5s",
	} {
		var flags pflag.FlagSet
		value := flags.Duration("wait", d, "how long")
		AcceptUnits(&flags)
		if got := FlagTable(&flags); !strings.HasSuffix(got, "(default "+want+")") {
			t.Errorf("a default of %v: got %q; want %s", d, got, want)
		}
		if err := flags.Set("wait", want); err != nil || *value != d {
			t.Errorf("--wait %s: got %v, %v; want %v", want, *value, err, d)
		}
	}
}

func TestWrappedFlagsKeepTheirWords(t *testing.T) {
	for length := range HelpWidth {
		usage := strings.Repeat("a ", length) + "needs --other or -o for `NAME`"
		var flags pflag.FlagSet
		flags.StringP("short", "s", "x", usage)
		flags.String("a-name-that-passes-the-column-of-texts", "y", usage)

		got := FlagTable(&flags)
		if !slices.Equal(strings.Fields(got), strings.Fields(flags.FlagUsages())) {
			t.Fatalf("got\n%s\nwant the words of\n%s", got, flags.FlagUsages())
		}
		rows := 0
		for line := range strings.SplitSeq(got, "\n") {
			if isTooWide(line) {
				t.Errorf("got a line of %d columns: %s", width(line), line)
			}
			if strings.HasPrefix(strings.TrimSpace(line), "-") {
				rows++
			}
		}
		if rows != 2 {
			t.Errorf("got %d lines that begin with a flag; want 2:\n%s", rows, got)
		}
	}
}

func TestFitProse(t *testing.T) {
	full := strings.Repeat("x", HelpWidth-len("- "))
	f := func(text, want string) {
		t.Helper()
		if got := fitProse(text); got != want {
			t.Errorf("fitProse(%q): got %q; want %q", text, got, want)
		}
	}
	f("one\ntwo\n\nthree\n", "one\ntwo\n\nthree")
	f(full+" one\ntwo\n\nthree\nfour", full+"\none two\n\nthree\nfour")
	f(full+" one:\n  a   table\n  b   too", full+"\none:\n  a   table\n  b   too")
	f("- "+full+" one\n- two", "- "+full+"\n  one\n- two")
	f("  "+full+" --command", "  "+full+" --command")
}
