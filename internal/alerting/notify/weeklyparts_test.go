package notify

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestWeeklyPartsBeginWithAService(t *testing.T) {
	paragraphs := []string{"The week."}
	for i := range 40 {
		paragraphs = append(paragraphs, fmt.Sprintf("service %d: %s\nNo incidents. %s", i, strings.Repeat("x", 3*i), strings.Repeat("y", 90)))
	}
	for format := range chatLimits {
		r := (&Notifier{opts: Options{Log: testkit.Log(t)}}).newReceiver("chat", target{format: format})
		var lines []string
		for _, part := range r.weeklyParts(paragraphs, time.Now()) {
			if first := part.weekly.lines[0]; strings.HasPrefix(first, "No incidents") {
				t.Errorf("%s: a part begins with %q", format, first)
			}
			lines = append(lines, part.weekly.lines...)
		}
		if strings.Join(lines, "\n") != strings.Join(paragraphs, "\n") {
			t.Errorf("%s: the parts do not add up to the message", format)
		}
	}
}
