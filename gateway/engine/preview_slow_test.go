//go:build slow

package engine

import (
	"testing"
)

func TestPreviewWithoutFastPath(t *testing.T) {
	previewChanges(t, "false")
}
