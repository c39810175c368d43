package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestDockerfile checks that the Dockerfile's targets run like the images of a release.
func TestDockerfile(t *testing.T) {
	data, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	list := func(words []string) string { return `["` + strings.Join(words, `", "`) + `"]` }
	for _, spec := range images {
		_, stage, _ := strings.Cut(string(data), " AS "+spec.name+"\n")
		stage, _, _ = strings.Cut(stage, "\nFROM ")
		lines := []string{
			fmt.Sprintf(`ENTRYPOINT ["/usr/local/bin/%s"]`, spec.name), "CMD " + list(spec.args), "CMD " + list(spec.health[1:]),
			"EXPOSE " + strings.Join(slices.Sorted(maps.Keys(spec.ports)), " "),
		}
		for _, variable := range spec.env {
			lines = append(lines, "ENV "+variable)
		}
		for _, line := range lines {
			if !strings.Contains(stage, line+"\n") {
				t.Errorf("the target %s lacks %s", spec.name, line)
			}
		}
	}
}
