package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// incidentCommand returns the command that plays an incident. It works in the current folder.
func incidentCommand(o Options, name string) string {
	program := shortPath(o.BinDir) + string(filepath.Separator) + "binnacle" // Join would drop a "./".
	return fmt.Sprintf("%s demo incident --dir %s %s", shellWord(program), shellWord(shortPath(o.Dir)), name)
}

// notice is the line that the page shows.
func notice(o Options) string {
	if o.tellsStory() {
		return storyNotice
	}
	return fmt.Sprintf("This is a demo. To cause an incident, run `%s`. To stop it, replace `%s` with `%s`.", incidentCommand(o, outage), outage, noIncident)
}

// shortPath makes a path relative if it is below the current folder.
func shortPath(path string) string {
	here, _ := os.Getwd() // without it, Rel fails
	if rel, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return path
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// shellWord quotes text if a shell would split or expand it.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
