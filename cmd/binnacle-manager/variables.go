package main

import (
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// This file reads variables as Compose passes them: one without a value is empty instead of
// unset, and none can be repeated like a flag.

// receiverFlags describe the receivers of alerts. The heartbeat is not among them, because an
// empty variable turns it off, which keeps a staging manager from calling the watchdog of production.
var receiverFlags = []string{
	"alert-webhook", "alert-webhook-file",
	"alertmanager-url", "alertmanager-token-file",
	"alert-pagerduty-key-file", "alert-pagerduty-url",
	"alert-email", "alert-email-from", "alert-smtp-url", "alert-smtp-user", "alert-smtp-password-file", "alert-smtp-helo",
	"alert-severity", "alert-groups", "alert-services", "alert-environments", "alert-weekly",
}

// listSplitters has the flags whose variables take several values.
var listSplitters = map[string]func(string) []string{
	"alert-webhook":            splitURLs,
	"alertmanager-url":         splitURLs,
	"alert-webhook-file":       splitFiles,
	"alert-pagerduty-key-file": splitFiles,
	"mark":                     splitLines,
	"alert-threshold":          splitLines,
}

func splitLines(list string) []string { return strings.Split(list, "\n") }

// separators are all that remains of a list such as "${A:-}, ${B:-}" without values.
const separators = ", \t\r\n"

// namesNoReceiver reports whether a variable belongs to a receiver of alerts, and is empty.
func namesNoReceiver(flag, value string) bool {
	return slices.Contains(receiverFlags, flag) && strings.Trim(value, separators) == ""
}

// hasValue reports whether a key of the file is neither missing nor blank.
func hasValue(value any) bool { return value != nil && value != "" }

// emptyVariables holds the names of the empty variables that an operator should know of.
type emptyVariables struct {
	ignored    []string // These count as unset.
	overriding []string // These replace a value of the file.
}

func (e emptyVariables) report(log *slog.Logger) {
	for _, name := range e.ignored {
		log.Info("an empty variable for a receiver of alerts counts as unset, so the file of --config or the default applies", "variable", name)
	}
	for _, name := range e.overriding {
		log.Warn("an empty variable overrides the value in the file of --config; unset the variable to use that value", "variable", name)
	}
}

// setFromVariable sets a flag to the value of its variable.
func setFromVariable(f *pflag.Flag, value string) error {
	split, isList := listSplitters[f.Name]
	if !isList {
		return f.Value.Set(value)
	}
	return f.Value.(pflag.SliceValue).Replace(split(value))
}

// nextURL matches the comma before a URL, with the word that may be its format.
var nextURL = regexp.MustCompile(`,[,\s]*(\w+=)?(?i:https?)://`)

// splitURLs splits a list of [FORMAT=]URL at each comma that another URL follows.
func splitURLs(list string) (urls []string) {
	begin := 0
	for _, match := range nextURL.FindAllStringSubmatchIndex(list, -1) {
		comma, wordBegin, wordEnd := match[0], match[2], match[3]
		// Outside a query, an unknown word is a mistyped format, which the manager must refuse.
		hasUnknownWord := wordBegin >= 0 && formatOf(strings.ToLower(list[wordBegin:wordEnd])) == ""
		isParameter := hasUnknownWord && strings.Contains(list[begin:comma], "?")
		if !isParameter {
			urls = appendItem(urls, list[begin:comma])
			begin = comma
		}
	}
	return appendItem(urls, list[begin:])
}

// splitFiles splits a list of [FORMAT=]FILE at each comma that is not in the name of an existing file.
func splitFiles(list string) (files []string) {
	if strings.Contains(list, "://") {
		return []string{list} // The manager refuses a URL without quoting it, but would quote a part of it.
	}
	parts := strings.Split(list, ",")
	for len(parts) > 0 {
		n := len(parts)
		for n > 1 && !namesFile(strings.Join(parts[:n], ",")) {
			n--
		}
		files = appendItem(files, strings.Join(parts[:n], ","))
		parts = parts[n:]
	}
	return files
}

// namesFile reports whether the file of [FORMAT=]FILE exists.
func namesFile(item string) bool {
	item = strings.TrimSpace(item)
	_, err := os.Stat(item[len(formatOf(strings.ToLower(item))):])
	return err == nil
}

func appendItem(list []string, item string) []string {
	item = strings.Trim(item, separators)
	if item == "" {
		return list
	}
	return append(list, item)
}
