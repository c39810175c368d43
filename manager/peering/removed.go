package peering

import (
	"context"
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// prefixRemoved has a key for the id of each removed manager. A list of members would not
// do: a manager that lags must accept those that have joined since.
const prefixRemoved = "managers/removed/"

// expel deletes the record of a member and revokes its certificate.
func expel(ctx context.Context, s *state.Store, id string) error {
	return s.Txn(ctx, nil, []state.Op{state.OpDelete(prefixMembers + id), state.OpPut(prefixRemoved+id, []byte("{}"))})
}

func (ro *roster) loadRemoved(ctx context.Context) error {
	kvs, err := ro.store.List(ctx, prefixRemoved)
	for _, kv := range kvs {
		ro.removed.Store(strings.TrimPrefix(kv.Key, prefixRemoved), true)
	}
	return err
}

// refuseRemoved responds with 403, from which the caller learns of its removal.
func refuseRemoved(http.ResponseWriter, *http.Request) error {
	return httpkit.Fail(http.StatusForbidden, "this manager was removed from its group: to use it again, move its folder %s away and start it with --join", stateFolder)
}
