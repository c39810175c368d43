package jsonedit

import "errors"

// Each operation reads the text again at each level of its path, so the limits on
// size, depth and operations multiply. maxWork bounds the product to a few seconds.
// Work is counted in bytes scanned.
const (
	maxWork    = 1 << 30
	memberWork = 100 // to cut out one member
	decodeWork = 16  // to decode and encode one byte
)

var errWork = errors.New("the change is too complex for a document of this size and depth: split it, or send the whole document")

// compared is canonical, counted as work.
func (v value) compared(text string) string {
	v.work += decodeWork * int64(len(text))
	return canonical(text)
}

// checkResult checks the limits after a change has made text of v.
func (v value) checkResult(text string) error {
	if v.work += int64(len(text)); v.work > maxWork {
		return errWork
	}
	return checkSize(text)
}
