package traces

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

func TestAStoreThatIsOnlyBehindDoesNotBlameItsDisk(t *testing.T) {
	now := time.Now()
	s := openStore(t, vfs.NewMem(), &now)
	for _, isBeingWritten := range []bool{true, false} {
		s.sealing = nil
		for range maxSealing {
			s.sealing = append(s.sealing, &sealingBlock{Block: block.NewAfter(s.open), busy: isBeingWritten})
		}
		_, _, err := writeTo(t.Context(), s, makeTraces(spec{trace: 1, id: 1}))
		if !errors.Is(err, ErrReadOnly) || errors.Is(err, ErrBehind) != isBeingWritten || strings.Contains(err.Error(), "full") == isBeingWritten {
			t.Errorf("the blocks are being written: %v; got %v", isBeingWritten, err)
		}
	}
	s.sealing = nil
}
