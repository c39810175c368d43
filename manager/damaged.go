package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// damaged records that a store found a damaged file and goes on without it.
func (m *Manager) damaged(r damage.Report) {
	data, err := json.Marshal(r)
	if err != nil {
		data = nil // strings only: cannot be
	}
	m.record(context.Background(), api.Event{Kind: events.StorageDamaged, Actor: "manager", Message: r.Message(), Data: data})
}

// wayBack adds to the error of a damaged control state the commands that restore it
// from the newest whole backup.
func (o Options) wayBack(err error) error {
	if !errors.Is(err, state.ErrDamaged) {
		return err
	}
	if peering.IsMember(o.DataDir) {
		return fmt.Errorf("%w. Do not restore while other managers of its group are working: instead, move %s/state away and start this manager with --join", err, o.DataDir)
	}
	newest, backupErr := backup.Newest(o.backupDir())
	if backupErr != nil {
		return fmt.Errorf("%w. There is no complete backup in %s (%w)", err, o.backupDir(), backupErr)
	}
	return fmt.Errorf("%w. The newest complete backup is from %s:\n  mv %s/state %s/state.damaged\n  binnacle-manager restore --confirm --data-dir %s --from %s",
		err, newest.Taken.Format("2006-01-02 15:04 MST"), o.DataDir, o.DataDir, o.DataDir, newest.Snapshot())
}
