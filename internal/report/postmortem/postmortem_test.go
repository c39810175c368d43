package postmortem

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func FuzzTextStaysText(f *testing.F) {
	f.Add("<img src=x> [a](b) `c` *d* \\| e\n\n# f\t\x1b[2J https://example.com")
	now := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	escaped := regexp.MustCompile(`\\.`)
	write := func(text string) (markdown, plain string) {
		var d api.IncidentDetail
		d.Title, d.Summary, d.Consumers = text, []api.Phrase{{Text: text}}, []api.IncidentConsumer{{Name: text}}
		d.ExampleRequests, d.Timeline = []api.KeptRequest{{Path: text, Error: text}}, []api.TimelineEntry{{Actor: text, Text: text}}
		d.Chart = &api.IncidentChart{Step: 10, Points: []api.IncidentPoint{{Time: now}, {Time: now.Add(time.Minute), Requests: 2}}}
		return escaped.ReplaceAllString(Markdown(&d, now), "x"), Text(&d, now)
	}
	f.Fuzz(func(t *testing.T, text string) {
		same := func(got, want string, marks ...string) {
			for _, mark := range marks {
				if strings.Count(got, mark) != strings.Count(want, mark) {
					t.Errorf("%q adds a %q to:\n%s", text, mark, got)
				}
			}
		}
		markdown, plain := write(text + "x")
		wantMarkdown, wantPlain := write("x")
		same(markdown, wantMarkdown, "<", "[", "`", "*", "|", "#", "://", "\n", "\x1b")
		same(plain, wantPlain, "\n", "\t", "\x1b")
	})
}
