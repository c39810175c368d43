package reason

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestManualListsAll(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/reasons.md")
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile("(?m)^\\| `\\w+` \\| \\w+ \\| [^|]+ \\|").FindAllString(string(page), -1)
	var want []string
	for _, d := range All {
		want = append(want, fmt.Sprintf("| `%s` | %s | %s |", d.Reason, d.Kind, d.Text))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the table in docs/reference/reasons.md:\ngot  %q\nwant %q", got, want)
	}
}
