package slow

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSlowIsRelative(t *testing.T) {
	random, now := rand.New(rand.NewPCG(1, 2)), time.Now()
	// serve sends 100 requests a second with exponential durations, and returns the share of slow ones.
	serve := func(u *Usual, mean, length time.Duration) float64 {
		slow, n := 0, int(length/(10*time.Millisecond))
		for range n {
			now = now.Add(10 * time.Millisecond)
			took := time.Duration(random.ExpFloat64() * float64(mean))
			if u.IsSlow(took) {
				slow++
			}
			u.Learn(took, now)
		}
		return float64(slow) / float64(n)
	}
	var quick, report Usual
	if quick.IsSlow(time.Hour) {
		t.Error("the first request is slow; want no verdict before the warm-up")
	}
	serve(&quick, time.Millisecond, time.Minute)
	if quick.IsSlow(40*time.Millisecond) || !quick.IsSlow(60*time.Millisecond) {
		t.Errorf("at 1 ms: slow from %v; want %v", time.Duration(quick.slowFrom.Load()), minSlow)
	}
	if share := serve(&report, time.Second, 10*time.Minute); share > 0.01 {
		t.Errorf("steady traffic at 1 s: %.3f are slow; want at most 0.01", share)
	}
	if share := serve(&quick, time.Second, time.Minute); share < 0.5 {
		t.Errorf("the minute after a jump: %.3f are slow; want most", share)
	}
	serve(&quick, time.Second, 10*time.Minute)
	if share := serve(&quick, time.Second, time.Minute); share > 0.01 {
		t.Errorf("ten minutes after a jump: %.3f are slow; want at most 0.01", share)
	}
}

func TestTwiceTheUsualIsLate(t *testing.T) {
	var u Usual
	for range warmUpRequests {
		u.Learn(200*time.Millisecond, time.Now())
	}
	if u.IsLate(250*time.Millisecond) || !u.IsLate(400*time.Millisecond) {
		t.Error("at 200 ms: want 400 ms to be late, and 250 ms not")
	}
}
