package manager

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/revocations"
)

// openConsumers opens the count by consumer. Erasures hold before anything can be read.
func (m *Manager) openConsumers(ctx context.Context) (err error) {
	o := m.opts
	if err := os.RemoveAll(filepath.Join(o.DataDir, downloadsFolder)); err != nil { // of a manager that was killed
		return err
	}
	if m.consumers, err = consumers.Open(consumers.Options{
		Dir: filepath.Join(o.DataDir, consumers.Folder), Retention: o.ConsumersRetention, Backups: o.backupDir(),
		Erasures: filepath.Join(o.DataDir, revocations.Folder, "consumers", "erased.json"),
		HasPeers: func() bool { return len(m.group.Peers()) > 0 },
		Node: func(id binnacle.NodeID) (string, bool) {
			n, ok := m.registry.Get(id, time.Now())
			return n.Name, !ok || n.State == api.Left
		},
		Observe:      m.observeUsage,
		Aged:         m.date.Aged,
		Unreplicated: m.replication.UsageMissingSince, Damaged: m.damaged, Log: o.Log,
	}); err != nil {
		return fmt.Errorf("open the usage of consumers: %w", err)
	}
	m.onStop("consumers", func(context.Context) error { return m.consumers.Close() })
	return m.consumers.LoadErasures(ctx, m.store)
}

func (m *Manager) observeUsage(from binnacle.Origin, r *usage.Report) {
	if r.Objectives {
		m.exporters.Observe(from.Group, from.Node, r.Time, true)
	} else {
		m.pipeline.ObserveUsage(from, r)
	}
}

func (m *Manager) observeExport(x *tally.Export) {
	m.exporters.Observe(x.Group, x.Node, x.Until, false)
	m.consumers.Heard(x.Node, x.Until)
}

type usageBackup struct{ *Manager }

// AddTo adds the count by consumer to a backup. The control state is worth having without it.
func (m usageBackup) AddTo(backup string) {
	dir := filepath.Join(backup, consumers.Folder)
	if err := m.consumers.Snapshot(dir); err != nil {
		m.log.Error("the backup lacks the usage of consumers", "err", errors.Join(err, os.RemoveAll(dir)))
	}
}

type trafficBackup struct{ *Manager }

// CopyTraffic implements backup.TrafficSource.
func (m trafficBackup) CopyTraffic(ctx context.Context, dir string, maxBytes, room int64) (hoursSince, daysSince time.Time, err error) {
	traffic := m.metrics.Traffic()
	if traffic == nil {
		return hoursSince, daysSince, errors.New("this manager has no store of traffic")
	}
	lacks, err := traffic.CopyHistory(ctx, dir, tally.CopyLimits{MaxBytes: maxBytes, Room: room})
	if err == nil {
		err = m.copyNames(dir)
	}
	return lacks.HoursBefore, lacks.DaysBefore, err
}

// copyNames completes a copy of the traffic. Without the names, two senders at one address could swap their counts.
func (m *Manager) copyNames(trafficDir string) error {
	return m.pipeline.Intake.CopyNames(filepath.Join(trafficDir, backupfile.NamesFile))
}

// Losses implements backup.TrafficSource.
func (m trafficBackup) Losses() backup.Losses {
	traffic := m.metrics.Traffic()
	if traffic == nil {
		return backup.Losses{}
	}
	repaired, since := traffic.Damage()
	return backup.Losses{Created: traffic.Created().UTC(), Damaged: repaired, DamagedSince: since}
}

// downloadsFolder holds the counts of the backups that are being downloaded, mostly as hard links.
const downloadsFolder = "downloads"

// backupCounts copies the counts that a download asks for into a new folder.
func (m *Manager) backupCounts(o api.BackupOptions) (dir string, err error) {
	if m.metrics.ReadOnly() { // The stores would wait for room.
		return "", httpkit.Fail(http.StatusInsufficientStorage, "the manager's disk is too full to copy the counts")
	}
	parent := filepath.Join(m.opts.DataDir, downloadsFolder)
	if err = os.MkdirAll(parent, 0o700); err == nil {
		dir, err = os.MkdirTemp(parent, "")
	}
	if traffic := m.metrics.Traffic(); err == nil && traffic != nil && o.IncludeTraffic {
		trafficDir := filepath.Join(dir, backupfile.TrafficFolder)
		if err = traffic.Snapshot(trafficDir); err == nil {
			err = m.copyNames(trafficDir)
		}
	}
	if err != nil {
		m.log.Error("could not copy the counts for a backup", "err", errors.Join(err, os.RemoveAll(dir)))
		return "", fmt.Errorf("copy the counts: %w", err)
	}
	if !o.WithoutUsage {
		usageBackup{m}.AddTo(dir)
	}
	return dir, nil
}
