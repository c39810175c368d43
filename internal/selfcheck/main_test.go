// Package selfcheck tests the repository itself: the direction of imports, the exported Go API,
// the released names and the generated reference.
package selfcheck

import (
	"log"
	"os"
	"testing"
)

// TestMain runs the tests in the repository's root.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
