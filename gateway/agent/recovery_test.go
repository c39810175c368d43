package agent

import (
	"errors"
	"testing"
)

func TestOutOfMemory(t *testing.T) {
	for text, want := range map[string]bool{
		"exit status 2: fatal error: runtime: out of memory":                                       true,
		"runtime.throw({0x1?, 0x2?})\n\tpanic.go:1\nruntime.sysMapOS(0x1)":                         true,
		"runtime.throw({0x1?, 0x2?})\n\tpanic.go:1\nruntime.(*mcache).allocLarge(0x1)":             true,
		"runtime.throw({0x1?, 0x2?})\n\tpanic.go:1\nruntime.newstack()":                            false,
		"exit status 2: panic: index out of range":                                                 false,
		"SIGSEGV: segmentation violation\nPC=0x1\n\ngoroutine 0:\nruntime.(*spanQueue).tryDrain()": true,
		"exit status 3": false,
	} {
		if got := outOfMemory(errors.New(text)); got != want {
			t.Errorf("outOfMemory(%q): got %t; want %t", text, got, want)
		}
	}
}
