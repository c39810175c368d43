// Package chromium starts the browser for tests of the page. It is apart from testkit
// so that other tests do not link the browser's driver. Tabs, logins and what to expect
// in them are left to the tests.
package chromium

import (
	"context"
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// program returns the path of Chromium, or skips the test. It prefers the headless shell, which has the same engine
// and costs a fraction, because it draws no window around the page.
func program(t testing.TB) string {
	t.Helper()
	for _, name := range []string{"chromium-headless-shell", "chromium"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("chromium is not installed")
	return ""
}

// Start runs a headless Chromium until the test ends, and returns the context of its
// first tab. It skips the test if Chromium is not installed.
func Start(t testing.TB, extra ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	opts := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program(t)), chromedp.NoSandbox, chromedp.WSURLReadTimeout(testkit.Timeout),
		chromedp.Flag("disable-gpu", true), chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	alloc, cancel := chromedp.NewExecAllocator(t.Context(), append(opts, extra...)...)
	t.Cleanup(cancel)
	ctx, cancel := chromedp.NewContext(alloc)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("start chromium: %v", err)
	}
	return ctx
}
