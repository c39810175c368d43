//go:build e2e

package e2e

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
)

// consoleErrors collects what the browser reports as errors: exceptions, failed
// requests and violations of the content security policy.
func consoleErrors(problems *[]string) func(any) {
	return func(ev any) {
		switch e := ev.(type) {
		case *runtime.EventExceptionThrown:
			*problems = append(*problems, fmt.Sprintf("%s %+v", e.ExceptionDetails.Text, e.ExceptionDetails.Exception))
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError && !isRefusedDraft(e.Entry) {
				*problems = append(*problems, fmt.Sprintf("%s %s", strings.TrimSpace(e.Entry.Text), e.Entry.URL))
			}
		}
	}
}

var refusedStatus = regexp.MustCompile(`status of (409|412|422)\b`)

// isRefusedDraft reports whether the manager refused a dry run. The editor checks its
// draft at each pause in typing, so it depends on timing which unfinished drafts are sent.
func isRefusedDraft(e *log.Entry) bool {
	return strings.Contains(e.URL, "dry_run=true") && refusedStatus.MatchString(e.Text)
}
