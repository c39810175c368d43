package evaluator

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAllDocumentsAreLoaded(t *testing.T) {
	group := func(alert, expr string) string {
		return fmt.Sprintf("groups:\n- name: g\n  rules:\n  - alert: %s\n    expr: |\n      %s\n", alert, expr)
	}
	path := filepath.Join(t.TempDir(), "rules.yaml")
	documents := []string{"", "# empty\n", group("A", "up"), group("B", "up =="), group("C", "up"), ""}
	if err := os.WriteFile(path, []byte(strings.Join(documents, "---\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := readRules(path)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, g := range f.groups.Groups {
		got += g.Name + ":" + g.Rules[0].Alert + " "
	}
	if skipped := fmt.Sprint(f.skipped); got != "g:A g (2):C " || !strings.HasPrefix(skipped, "document 3") || strings.Count(skipped, "document") != 1 {
		t.Errorf("got %s, and skipped %s; want A and C, without document 3", got, skipped)
	}
}
