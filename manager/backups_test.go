package manager

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/checksums"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/backup"
)

var backupSeeds = flag.Uint64("backups.seeds", 12, "the number of seeds of TestADamagedBackupIsNeverRestoredInSilence")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// exportRequests sends the first export of a gateway that has served some requests.
func exportRequests(t *testing.T, m *Manager, instance string, requests uint64) {
	t.Helper()
	now := time.Now()
	exportTotal(t, m, "service.instance.id", instance, now.Add(-25*time.Second), now.Add(-15*time.Second), requests)
}

// exportTotal sends the requests of a process since its start. One attribute tells it from others.
func exportTotal(t *testing.T, m *Manager, key, value string, start, at time.Time, requests uint64) {
	t.Helper()
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", binnacle.ServiceGateway)
	rm.Resource().Attributes().PutStr(key, value)
	metric := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	metric.SetName(binnacle.MetricServerDuration)
	metric.SetUnit("s")
	metric.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	p := metric.Histogram().DataPoints().AppendEmpty()
	p.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	p.SetTimestamp(pcommon.NewTimestampFromTime(at))
	p.Attributes().PutStr("http.route", "/orders")
	p.Attributes().PutStr("http.request.method", http.MethodGet)
	p.Attributes().PutInt("http.response.status_code", http.StatusOK)
	p.SetCount(requests)
	p.BucketCounts().Append(requests)
	if rejected := sendMetrics(t, m, way{encoding: "json"}, md); rejected > 0 {
		t.Fatalf("%d points were rejected", rejected)
	}
}

// awaitCount waits for the end of the step of the last export, with which a report has its requests.
func awaitCount(t *testing.T, m *Manager, want uint64) {
	t.Helper()
	testkit.WaitFor(t, "the requests to be counted", func() error {
		if got, _ := monthOf(t, m); got != want {
			return fmt.Errorf("got %d; want %d", got, want)
		}
		return nil
	})
}

// monthOf returns the requests that a manager has, and the causes of what it has lost.
func monthOf(t *testing.T, m *Manager) (requests uint64, lost []api.GapCause) {
	t.Helper()
	since := time.Now().Add(-time.Hour)
	for _, a := range must(m.objectives.Availability(t.Context(), filter.Groups{}, since, time.Now())) {
		requests += a.Requests
	}
	for _, g := range m.objectives.Lost(since, time.Now()) {
		lost = append(lost, g.Cause)
	}
	return requests, lost
}

// backUpAnew waits for a second of its own, because that is its name.
func backUpAnew(t *testing.T, m *Manager) backup.Info {
	t.Helper()
	before := len(must(backup.List(m.opts.backupDir())))
	var b backup.Info
	testkit.WaitFor(t, "another backup", func() bool {
		b = must(m.backups.Now(t.Context()))
		return len(must(backup.List(m.opts.backupDir()))) > before
	})
	return b
}

// restoreFrom does what the command does, and returns its warnings.
func restoreFrom(t *testing.T, from string, o RestoreOptions) (warnings string, err error) {
	var said bytes.Buffer
	o.Log = slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelWarn}))
	o.Force = true
	if from, o.KeysDir, err = backup.Locate(from, o.Log); err != nil {
		return "", err
	}
	f, err := os.Open(from)
	if err != nil {
		return "", err
	}
	defer f.Close()
	_, err = RestoreBackup(t.Context(), f, o)
	return said.String(), err
}

// spoil cuts, removes or alters one part below a path. It returns that part, and what it has done.
func spoil(t *testing.T, rng *rand.Rand, path string) (part, how string) {
	var parts []string
	err := filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		if err == nil && (d.IsDir() || must(d.Info()).Size() > 0) && (name != path || !d.IsDir()) {
			parts = append(parts, name)
		}
		return err
	})
	part = parts[rng.IntN(len(parts))]
	content, _ := os.ReadFile(part) // A folder has none.
	switch kind := rng.IntN(3); {
	case len(content) == 0, kind == 0 && part != path:
		how, err = "removed", errors.Join(err, os.RemoveAll(part))
	case kind == 1:
		how, err = "cut", errors.Join(err, os.Truncate(part, rng.Int64N(int64(len(content)))))
	default:
		content[rng.IntN(len(content))] ^= 1 << rng.IntN(8)
		how, err = "altered", errors.Join(err, os.WriteFile(part, content, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return part, how
}

func TestADamagedBackupIsNeverRestoredInSilence(t *testing.T) {
	parallel(t)
	const early, late = 100, 30

	m := startTest(t, func(o *Options) { o.BackupEvery = 0 })
	callAs(t, m, "acme", 1)
	exportRequests(t, m, "gw-1", early)
	backUpAnew(t, m)
	exportRequests(t, m, "gw-2", late)
	awaitCount(t, m, early+late)
	newest := filepath.Base(backUpAnew(t, m).Path)
	var downloaded bytes.Buffer
	must(adminClientOf(t, m).BackupWith(t.Context(), api.BackupOptions{IncludeTraffic: true, Compressed: true}, &downloaded))

	for seed := range *backupSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			from := t.TempDir()
			target := filepath.Join(from, newest)
			o := RestoreOptions{DataDir: t.TempDir()}
			var err error
			switch seed % 4 {
			case 0: // A download.
				from, o.NewCluster = target, true
				err = os.WriteFile(target, downloaded.Bytes(), 0o600)
			case 1: // One scheduled backup.
				from = target
				err = os.CopyFS(target, os.DirFS(filepath.Join(m.opts.backupDir(), newest)))
			default:
				err = os.CopyFS(from, os.DirFS(m.opts.backupDir()))
			}
			if err != nil {
				t.Fatal(err)
			}
			part, how := spoil(t, rng, target)
			warnings, err := restoreFrom(t, from, o)
			if err != nil {
				isOnlyCopy := from == target
				if left, _ := os.ReadDir(o.DataDir); len(left) > 0 || !isOnlyCopy {
					t.Errorf("%s is %s: got %v, and the files %v; want no file, and no refusal beside a whole backup", part, how, err, left)
				}
				return
			}
			restored := startTest(t, func(to *Options) { to.DataDir = o.DataDir })
			requests, lost := monthOf(t, restored)
			usage := must(restored.consumers.List(t.Context(), api.ConsumerQuery{}, filter.Groups{}))
			namesOlder := strings.Contains(warnings, "took an older backup") || strings.Contains(warnings, "took counts from another backup")
			hasTraffic := requests == early+late || (requests == early && namesOlder)
			hasUsage := usage.Total.Requests == 1 || strings.Contains(warnings, "has no usage")
			if !hasTraffic || !hasUsage || !slices.Equal(lost, []api.GapCause{api.GapRestored}) {
				t.Errorf("%s is %s: got %d requests, %d of consumers, the gaps %v, and the warnings:\n%s", part, how, requests, usage.Total.Requests, lost, warnings)
			}
		})
	}
}

func TestABackupWithoutChecksumsIsVerifiedByItsSize(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.BackupEvery = 0 })
	exportRequests(t, m, "gw-1", 100)
	b := backUpAnew(t, m)
	manifest := filepath.Join(b.Path, "backup.json")
	table := must(filepath.Glob(filepath.Join(b.Path, "traffic", "*.sst")))[0]
	err := errors.Join(
		os.WriteFile(manifest, bytes.Replace(must(os.ReadFile(manifest)), []byte(`"checksums": true`), []byte(`"checksums": false`), 1), 0o600),
		os.Remove(filepath.Join(b.Path, checksums.File)), os.Remove(filepath.Join(b.Path, "traffic", checksums.File)), os.Truncate(table, 10))
	if err != nil {
		t.Fatal(err)
	}
	o := RestoreOptions{DataDir: t.TempDir()}
	if _, err := restoreFrom(t, b.Path, o); err == nil || !strings.Contains(err.Error(), "traffic is cut") {
		t.Fatalf("got %v; want a refusal that names the traffic", err)
	}
	o.SkipDamaged = true
	must(restoreFrom(t, b.Path, o))
	restored := startTest(t, func(to *Options) { to.DataDir = o.DataDir })
	list := must(adminClientOf(t, restored).AvailabilityList(t.Context(), api.ObjectiveScope{}, time.Now().Add(-time.Hour), time.Time{}))
	if len(list.Items) > 0 || len(list.Lost) != 1 || list.Lost[0].Cause != api.GapRestored {
		t.Errorf("got %+v; want no service, and the time that the restore has lost", list)
	}
}

func TestSendersAtOneAddressKeepTheirCountsThroughARestore(t *testing.T) {
	parallel(t)
	start := time.Now().Add(-5 * time.Second)
	export := func(m *Manager, environment string, requests uint64) {
		exportTotal(t, m, "deployment.environment", environment, start.Add(time.Duration(len(environment))), time.Now(), requests)
	}
	m := startTest(t, func(o *Options) { o.BackupEvery = 0 })
	export(m, "production", 100)
	export(m, "staging", 10)
	var downloaded bytes.Buffer
	must(adminClientOf(t, m).BackupWith(t.Context(), api.BackupOptions{IncludeTraffic: true, Compressed: true}, &downloaded))
	file := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(file, downloaded.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, from := range []string{backUpAnew(t, m).Path, file} {
		dataDir := t.TempDir()
		must(restoreFrom(t, from, RestoreOptions{DataDir: dataDir, NewCluster: from == file}))
		restored := startTest(t, func(o *Options) { o.DataDir = dataDir })
		export(restored, "staging", 12)
		export(restored, "production", 105)
		awaitCount(t, restored, 117)
	}
}

func TestLostHistoryComesBackFromTheKeptBackup(t *testing.T) {
	parallel(t)
	dataDir := t.TempDir()
	run := func(name string, test func(*testing.T, *Manager)) {
		t.Run(name, func(t *testing.T) {
			test(t, startTest(t, func(o *Options) { o.DataDir, o.BackupEvery = dataDir, 0 }))
		})
	}
	advice := func(m *Manager) (texts []string) {
		for _, line := range m.safekeeping.Feature().Attention(nil) {
			texts = append(texts, line.Text)
		}
		return texts
	}
	zeroTables := func() {
		for _, table := range must(filepath.Glob(filepath.Join(dataDir, "metrics", tally.StoreFolder, "*.sst"))) {
			if err := os.WriteFile(table, make([]byte, must(os.Stat(table)).Size()), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	var good backup.Info
	wantKept := func(t *testing.T, m *Manager) {
		backUpAnew(t, m)
		backUpAnew(t, m)
		if got := advice(m); len(got) != 1 || !strings.Contains(got[0], "--only-traffic --data-dir "+dataDir+" --from "+good.Path) {
			t.Errorf("got %q; want the way back to %s", got, good.Path)
		}
		if _, err := restoreFrom(t, good.Path, RestoreOptions{DataDir: dataDir, OnlyTraffic: true}); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("got %v; want a refusal while the manager runs", err)
		}
	}
	run("before", func(t *testing.T, m *Manager) {
		exportRequests(t, m, "gw-1", 100)
		awaitCount(t, m, 100)
		good = backUpAnew(t, m)
	})
	zeroTables()
	run("is kept", wantKept)
	must(restoreFrom(t, good.Path, RestoreOptions{DataDir: dataDir, OnlyTraffic: true}))
	run("is back", func(t *testing.T, m *Manager) {
		if requests, _ := monthOf(t, m); requests != 100 || len(advice(m)) > 0 || m.standby.IsSilent() {
			t.Errorf("got %d requests, the advice %q, and silent=%t; want 100, and neither", requests, advice(m), m.standby.IsSilent())
		}
		good = backUpAnew(t, m)
	})
	zeroTables()
	run("is dropped", func(t *testing.T, m *Manager) {
		wantKept(t, m)
		if err := adminClientOf(t, m).DropKeptBackups(t.Context()); err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, "the copy to go", func() bool { return !good.Has("traffic") && len(advice(m)) == 0 })
	})
}

func TestTheSetupListAsksForABackupElsewhere(t *testing.T) {
	parallel(t)
	inside := startTest(t, func(o *Options) { o.BackupDir = filepath.Join(o.DataDir, "..", filepath.Base(o.DataDir), "copies") })
	outside := startTest(t, func(o *Options) { o.BackupDir = t.TempDir() })
	if inside.setupFacts().HasBackup || !outside.setupFacts().HasBackup {
		t.Error("want the step open only for backups in the data directory")
	}
	must(adminClientOf(t, inside).Backup(t.Context(), new(bytes.Buffer)))
	if !inside.setupFacts().HasBackup {
		t.Error("want the step done after a download")
	}
}
