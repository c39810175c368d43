package timerange

import (
	"strings"
	"testing"
	"time"
)

var now = time.Date(2026, 3, 1, 10, 30, 0, 0, time.FixedZone("", 2*3600))

func TestParse(t *testing.T) {
	show := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return t.In(now.Location()).Format("01-02 15:04:05")
	}
	for _, c := range []struct{ since, until, want string }{
		{"", "", "- -"},
		{"90m", "", "03-01 09:00:00 -"},
		{"1w", "1.5d", "02-22 10:30:00 02-27 22:30:00"},
		{"-1w", "", `since "-1w": want`},
		{"2d", "1d12h", "02-27 10:30:00 02-27 22:30:00"},
		{"9:05", "now", "03-01 09:05:00 03-01 10:30:00"},
		{"10:31", "", "02-28 10:31:00 -"},
		{"23:50", "00:10:30", "02-28 23:50:00 03-01 00:10:30"},
		{"10:20", "10:40", "03-01 10:20:00 03-01 10:40:00"},
		{"2026-02-27", "2026-02-28 08:15", "02-27 00:00:00 02-28 08:15:00"},
		{"", "2026-02-28T08:00:00Z", "- 02-28 10:00:00"},
		{"0001-01-01T00:00:00Z", "", "01-01 02:00:01 -"},
		{"1h", "2h", `since "1h" is not before until "2h"`},
		{"10:20", "10:20", `since "10:20" is not before`},
		{"-1h", "", `since "-1h": want a duration`},
		{"", "25:00", `until "25:00": want`},
		{"10", "", `since "10": want`},
		{"1d2", "", `since "1d2": want`},
		{"99999999999d", "", `since "99999999999d": want`},
		{"36500d2500000h", "", `since "36500d2500000h": want`},
	} {
		from, to, err := Parse(c.since, c.until, now)
		got := show(from) + " " + show(to)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("Parse(%q, %q): got %s; want %s", c.since, c.until, got, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("1d12h", "10:20")
	f.Add("2026-02-27", "2026-02-28T08:00:00Z")
	f.Fuzz(func(t *testing.T, since, until string) {
		from, to, err := Parse(since, until, now)
		if err != nil {
			return
		}
		if from.IsZero() != (since == "") || to.IsZero() != (until == "") || since != "" && until != "" && !from.Before(to) {
			t.Fatalf("Parse(%q, %q): got %v to %v", since, until, from, to)
		}
	})
}
