package agent

import (
	"cmp"
	"errors"
	"regexp"
	"slices"

	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file tells a configuration that lacks a variable or a file on this node from one that crashes its worker.

// missingError is the failure to fill in references.
type missingError struct {
	error
	// references are written as in the configuration, such as ${env:KEY}.
	references []string
}

// Unwrap returns the cause.
func (e *missingError) Unwrap() error { return e.error }

// unreadableFile matches the path in the message of another process that cannot open a file: first as Go programs
// write it, and then in quotes, as nginx and most others do.
var unreadableFile = regexp.MustCompile(`(?:open|openat|stat) ([^\s:]+): (?:no such file or directory|permission denied)|` +
	`["']([^"'\s]+)["'][^"'\n]*No such file or directory`)

// missingOf names the variables and files for whose lack a configuration has failed, or returns "".
func missingOf(err error) string {
	const maxNamed = 3

	var names []string
	if missing, ok := errors.AsType[*missingError](err); ok {
		names = slices.Clone(missing.references)
	} else {
		for _, m := range unreadableFile.FindAllStringSubmatch(err.Error(), -1) {
			names = append(names, cmp.Or(m[1], m[2]))
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed], words.Exact(more)+" more")
	}
	if len(names) == 0 {
		return ""
	}
	return words.And(names)
}

// isCrash reports whether a failed start counts against a configuration that has run on this node. If a worker
// refuses what another one ran, the node has changed, as by an empty variable or a damaged certificate.
func isCrash(err error) bool {
	return missingOf(err) == "" && !control.HasCode(err, control.CodeRefused)
}
