package tokencache

import (
	"fmt"
	"testing"
)

func TestValidatorsShareNoValues(t *testing.T) {
	c := New[string](1000)
	a, b := c.NewValidator(), c.NewValidator()
	a.Add("token", "of a", 10)
	if got, ok := a.Get("token"); !ok || got != "of a" {
		t.Errorf("got %q, %v; want the value", got, ok)
	}
	if got, ok := b.Get("token"); ok {
		t.Errorf("another validator got %q", got)
	}
}

func TestFloodKeepsSizeAndBusyTokens(t *testing.T) {
	const maxBytes, each = 1000, 10
	c := New[int](maxBytes)
	v := c.NewValidator()
	const busy = "busy"
	v.Add(busy, -1, each)
	for i := range 10_000 {
		v.Add(fmt.Sprint(i), i, each)
		v.Add(fmt.Sprint(i), i, each)
		if _, ok := v.Get(fmt.Sprint(i)); !ok {
			t.Fatalf("token %d is not kept after it came twice", i)
		}
		if held := (len(c.recent) + len(c.earlier)) * each; held > maxBytes {
			t.Fatalf("after %d tokens the cache holds %d bytes; want at most %d", i, held, maxBytes)
		}
		if i%20 == 0 {
			if _, ok := v.Get(busy); !ok {
				t.Fatalf("the busy token is forgotten after %d others", i)
			}
		}
	}
	v.Add("huge", 0, maxBytes/10)
	if _, ok := v.Get("huge"); ok {
		t.Error("a huge value is kept")
	}
}

func TestTokensThatComeOnceLeaveTheCacheSmall(t *testing.T) {
	const maxBytes, each = 16_000, 10
	c := New[int](maxBytes)
	v := c.NewValidator()
	for i := range 100_000 {
		v.Add(fmt.Sprint(i), i, each)
	}
	if held := (len(c.recent) + len(c.earlier)) * each; held != maxBytes/16 {
		t.Errorf("the cache holds %d bytes; want %d", held, maxBytes/16)
	}
}
