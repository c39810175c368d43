package control

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitQuiet(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ traffic, pause, exit, want time.Duration }{
		"no traffic":                {want: s},
		"traffic that ends":         {traffic: 2 * s, want: 3 * s},
		"traffic until the delay":   {traffic: time.Hour, want: 10 * s},
		"the worker exits":          {traffic: time.Hour, exit: 4 * s, want: 4 * s},
		"traffic hidden by a pause": {traffic: 5 * s, pause: 2 * s, want: 6 * s},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 10*s)
				defer cancel()
				exited := make(chan struct{})
				if c.exit > 0 {
					time.AfterFunc(c.exit, func() { close(exited) })
				}
				began := time.Now()
				AwaitQuiet(ctx, exited, func() time.Duration {
					if time.Since(began) < c.pause {
						time.Sleep(c.pause)
						return c.pause // the waiting requests are not read yet
					}
					return max(0, time.Since(began)-c.traffic)
				})
				if got := time.Since(began); got != c.want {
					t.Errorf("it returned after %v; want %v", got, c.want)
				}
			})
		})
	}
}
