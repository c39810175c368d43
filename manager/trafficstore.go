package manager

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// trafficHistory returns how long the store of traffic keeps counts.
func (o Options) trafficHistory() time.Duration {
	if o.MetricsRetention == 0 {
		return max(o.LocalTrafficRetention, minLocalTrafficRetention)
	}
	return max(o.TrafficRetention, o.MetricsRetention)
}

// minLocalTrafficRetention is what gates and incidents need of the store of traffic.
const minLocalTrafficRetention = 24 * time.Hour

// moveTrafficStore gives the metrics the store of traffic that version 0.4 has kept in the folder of
// the activity if its retention was 0. It must run before the metrics store opens.
//
// A manager whose retention has changed can have a store in both places. It goes on with the store that
// version 0.4 would use, and deletes neither.
func (o Options) moveTrafficStore(log *slog.Logger) error {
	from := filepath.Join(o.DataDir, "activity", tally.StoreFolder)
	to := filepath.Join(o.DataDir, "metrics", tally.StoreFolder)
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Stat(to); errors.Is(err, fs.ErrNotExist) {
		return damage.Move(from, to)
	}

	unused := from
	if o.MetricsRetention == 0 {
		unused = to
	}
	aside := filepath.Join(o.DataDir, "unused-traffic-"+time.Now().UTC().Format("20060102T150405"))
	if err := damage.Move(unused, aside); err != nil {
		return err
	}
	log.Warn("moved aside a store of traffic from a time with another --metrics-retention; delete it unless you need it", "from", unused, "dir", aside)
	if unused == from {
		return nil
	}
	return damage.Move(from, to)
}
