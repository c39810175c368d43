package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// unit is a systemd unit with all its drop-ins, as `systemctl cat` prints it.
type unit string

// values returns the assignments of a key. An empty one discards those before it.
func (u unit) values(key string) []string {
	var values []string
	for line := range strings.Lines(strings.ReplaceAll(string(u), "\\\n", " ")) {
		k, value, _ := strings.Cut(line, "=")
		switch value = strings.TrimSpace(value); {
		case strings.TrimSpace(k) != key:
		case value == "":
			values = nil
		default:
			values = append(values, value)
		}
	}
	return values
}

var (
	word   = regexp.MustCompile(`("[^"]*"|'[^']*'|\S)+`)
	quoted = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

func unquote(s string) string { return quoted.ReplaceAllString(s, "$1$2") }

// words splits a value at the spaces outside quotes, and removes the quotes.
func words(value string) []string {
	list := word.FindAllString(value, -1)
	for i, w := range list {
		list[i] = unquote(w)
	}
	return list
}

// environment returns the unit's variables as NAME=value; later ones win. The folders
// of a flexible configuration are made absolute.
func (u unit) environment() ([]string, error) {
	environ := words(strings.Join(u.values("Environment"), " "))
	for _, file := range u.values("EnvironmentFile") {
		file, optional := strings.CutPrefix(file, "-")
		text, err := textfile.ReadFile(file, textfile.MaxSettingsBytes)
		if err != nil && !optional {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			environ = append(environ, unquote(strings.TrimSpace(line)))
		}
	}
	var dir string
	for _, d := range u.values("WorkingDirectory") {
		dir = strings.TrimPrefix(d, "-")
	}
	for i, pair := range environ {
		name, folder, _ := strings.Cut(pair, "=")
		if slices.Contains([]string{"FC_SETTINGS", "FC_PARTIALS", "FC_TEMPLATES"}, name) && folder != "" && !filepath.IsAbs(folder) {
			environ[i] = name + "=" + filepath.Join(cmp.Or(dir, "/"), folder)
		}
	}
	return environ, nil
}

// command is the KrakenD command that a unit starts.
type command struct {
	line   string   // as written in the unit, without systemd's prefixes
	prefix []string // the words before "run": the program, perhaps behind env and its variables
	config string   // the value of -c
	port   string   // the value of -p, if any
}

func (u unit) command() (command, error) {
	lines := u.values("ExecStart")
	if len(lines) != 1 {
		return command{}, fmt.Errorf("it has %d ExecStart= lines; want exactly one, which starts KrakenD", len(lines))
	}
	c := command{line: strings.TrimLeft(lines[0], "@-:+!")}
	args := words(c.line)
	run := slices.Index(args, "run")
	if run < 1 {
		return command{}, fmt.Errorf("%q does not start KrakenD: want krakend run -c FILE", c.line)
	}
	c.prefix = args[:run]
	if program := filepath.Base(args[0]); program == "docker" || program == "podman" {
		return command{}, errors.New("it starts a container; run `binnacle-gateway supervise` inside that container instead")
	}
	flags := pflag.NewFlagSet("krakend run", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.StringVarP(&c.config, "config", "c", "", "")
	flags.StringVarP(&c.port, "port", "p", "", "")
	flags.CountP("debug", "d", "")
	flags.BoolP("accept-eula", "e", false, "")
	if err := flags.Parse(args[run+1:]); err != nil || !filepath.IsAbs(c.config) {
		return command{}, errors.New("its command has no configuration file; want -c and an absolute path: " + c.line)
	}
	return c, nil
}

// with returns the command line with another configuration file.
func (c command) with(file string) string { return strings.ReplaceAll(c.line, c.config, file) }

// check returns the shell command that checks a candidate file.
func (c command) check() string {
	return strings.Join(word.FindAllString(c.line, len(c.prefix)), " ") + " check -tc {}"
}
