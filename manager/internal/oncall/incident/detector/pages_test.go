package detector

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestManualHasTheTable(t *testing.T) {
	manual, err := os.ReadFile("../../../../../docs/reference/incidents.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range pages {
		count, lasted := fmt.Sprint(row.requests), "any"
		if row.perSecond > 0 {
			count += fmt.Sprintf(", at %v a second", row.perSecond)
		}
		if row.lasted > 0 {
			lasted = fmt.Sprint(row.lasted.Seconds(), " s")
		}
		if want := fmt.Sprintf("| %s | %.0f %% | %s | %s |", row.injury, 100*row.share, count, lasted); !strings.Contains(string(manual), want) {
			t.Errorf("the manual lacks the row %s", want)
		}
	}
}
