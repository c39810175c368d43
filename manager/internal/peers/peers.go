// Package peers asks all other managers of a group for what each keeps in its own memory.
package peers

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/manager/peering"
)

// timeout bounds the wait for other managers.
const timeout = 3 * time.Second

// Group is the manager group, as *peering.Group implements it.
type Group interface {
	Peers() []peering.Peer
	Handle(pattern string, h http.Handler)
	Get(ctx context.Context, addr, path string, out any) error
}

// Ask queries all other managers at once, and names those that fail.
func Ask[T any](ctx context.Context, group Group, path string, q url.Values) (answers []T, unreachable []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range group.Peers() {
		wg.Go(func() {
			var answer T
			err := group.Get(ctx, p.Addr, path+"?"+q.Encode(), &answer)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				answers = append(answers, answer)
			} else {
				unreachable = append(unreachable, p.Name)
			}
		})
	}
	wg.Wait()
	slices.Sort(unreachable)
	return answers, unreachable
}
