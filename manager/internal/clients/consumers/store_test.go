package consumers

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

var (
	orders = &usage.Endpoint{Method: "GET", Route: "/orders", Revision: 1}
	gw1    = binnacle.Origin{Node: "gw-1", Group: "default"}
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openStore fills in what o lacks.
func openStore(t testing.TB, o Options) *Store {
	t.Helper()
	if o.Dir == "" {
		o.Dir = filepath.Join(t.TempDir(), Folder)
	}
	o.Log = slog.New(slog.DiscardHandler)
	if o.Retention == 0 {
		o.Retention = DefaultRetention
	}
	s, err := Open(o)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

// stopFor closes the store for a long time, in which Pebble's timers would fire too often.
func stopFor(t *testing.T, s *Store, d time.Duration) *Store {
	must(t, s.Close())
	time.Sleep(d)
	return openStore(t, s.o)
}

// reportOf returns the first report of a process, with one request for each name.
func reportOf(names ...string) (reports [][]byte) {
	c := usage.NewCounter()
	for _, name := range names {
		c.Add(usage.Request{Consumer: name, Endpoint: orders, Status: 200, End: time.Now(), Took: time.Millisecond})
	}
	return c.Take()
}

func call(t testing.TB, s *Store, names ...string) {
	t.Helper()
	for some := range slices.Chunk(names, 8000) {
		for _, report := range reportOf(some...) {
			must(t, s.Write(gw1, report))
		}
	}
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

func requestsByName(t testing.TB, s *Store) map[string]uint64 {
	t.Helper()
	u, err := s.Usage(t.Context(), tally.UsageQuery{By: tally.ByConsumer})
	must(t, err)
	all := map[string]uint64{}
	for _, row := range u.Rows {
		all[row.Consumer] += row.Requests()
	}
	return all
}

func wantRequests(t *testing.T, s *Store, want map[string]uint64) {
	t.Helper()
	if got := requestsByName(t, s); !maps.Equal(got, want) {
		t.Fatalf("requests by consumer: got %v; want %v", got, want)
	}
}

// model makes requests at three nodes, and remembers each.
type model struct {
	rng      *rand.Rand
	counters [3]*usage.Counter
	requests []modelKey
	unsent   []delivery
}

type modelKey struct {
	tally.UsageKey
	reason reason.Reason
}

type delivery struct {
	from   binnacle.Origin
	report []byte
}

func (m *model) makeRequests() {
	node := m.rng.IntN(len(m.counters))
	if m.counters[node] == nil || m.rng.IntN(20) == 0 { // The worker restarts.
		m.counters[node] = usage.NewCounter()
	}
	from := binnacle.Origin{Node: binnacle.NodeID(fmt.Sprint("gw-", node)), Group: binnacle.Group(fmt.Sprint("group-", node%2))}
	for range 1 + m.rng.IntN(8) {
		e := &usage.Endpoint{Method: "GET", Route: fmt.Sprint("/", m.rng.IntN(3)), Revision: binnacle.Revision(m.rng.IntN(2))}
		r := usage.Request{Consumer: fmt.Sprint("c", m.rng.IntN(5)), Endpoint: e, Status: 200, End: time.Now()}
		if m.rng.IntN(4) == 0 {
			r.Status, r.Reason = 500, reason.BackendStatus
		}
		m.counters[node].Add(r)
		m.requests = append(m.requests, modelKey{tally.UsageKey{
			Consumer: r.Consumer, Group: from.Group, Method: e.Method, Route: e.Route, Node: from.Node, Revision: e.Revision, Time: r.End,
		}, r.Reason})
	}
	for _, report := range m.counters[node].Take() {
		m.unsent = append(m.unsent, delivery{from, report})
	}
}

func (m *model) query() (q tally.UsageQuery) {
	ago := func() time.Duration { return time.Duration(m.rng.Int64N(int64(tiers[m.rng.IntN(3)].keep * 3 / 2))) }
	q.By, q.Since = tally.By(m.rng.UintN(256))&(tally.ByConsumer|tally.ByGroup|tally.ByEndpoint), time.Now().Add(-ago())
	if until := time.Now().Add(-ago()); until.After(q.Since) {
		q.Until = until
	}
	q.Every = []time.Duration{0, 0, 0, 7 * time.Minute, time.Hour, day}[m.rng.IntN(6)]
	q.Consumer = []filter.Set[string]{{}, {}, filter.Is("c1"), {Only: []string{"c1", "c2", "nobody"}}, {Not: []string{"c1", "nobody"}}}[m.rng.IntN(5)]
	q.Route = filter.IsRoute([]string{"", "", "/1"}[m.rng.IntN(3)])
	q.Groups = [][]binnacle.Group{nil, nil, {"group-1"}}[m.rng.IntN(3)]
	if time.Since(q.Since)+q.Every < tally.DetailAge && m.rng.IntN(2) == 0 {
		q.By |= tally.ByNode | tally.ByRevision
	}
	return q
}

// answer returns the counts of q in the range that the store has read.
func (m *model) answer(q tally.UsageQuery, read tally.Usage) map[modelKey]uint64 {
	want := map[modelKey]uint64{}
	// A range that ends now is open. The clock stands still here, so the last requests are of this very instant.
	hasEnd := read.Until.Before(time.Now())
	for _, r := range m.requests {
		if r.Time.Before(read.Since) || hasEnd && !r.Time.Before(read.Until) || !selectsGroup(&q, r.Group) ||
			!q.Consumer.Has(r.Consumer) || !q.HasEndpoint(r.Method, r.Route) {
			continue
		}
		k := modelKey{reason: r.reason}
		for by, keep := range map[tally.By]func(){
			tally.ByConsumer: func() { k.Consumer = r.Consumer }, tally.ByGroup: func() { k.Group = r.Group },
			tally.ByEndpoint: func() { k.Method, k.Route = r.Method, r.Route }, tally.ByNode: func() { k.Node, k.Revision = r.Node, r.Revision },
		} {
			if q.By&by != 0 {
				keep()
			}
		}
		if read.Every > 0 {
			k.Time = r.Time.Truncate(read.Every).UTC()
		}
		want[k]++
	}
	return want
}

// TestCountsAreExact delivers reports late, in any order and repeatedly, and cuts the power before
// some are acknowledged. Every query must agree with the list of all requests.
func TestCountsAreExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, m := vfs.NewCrashableMem(), &model{rng: rand.New(rand.NewPCG(1, 2))}
		s := openStore(t, Options{fs: disk})
		for round := range 40 {
			must(t, s.Close())
			for range 20 {
				time.Sleep(time.Duration(m.rng.Int64N(int64([]time.Duration{20 * time.Second, 20 * time.Minute, 4 * time.Hour}[round%3]))))
				m.makeRequests()
			}
			s = openStore(t, s.o)
			m.unsent = append(m.unsent, m.unsent[:5]...)
			m.rng.Shuffle(len(m.unsent), func(i, j int) { m.unsent[i], m.unsent[j] = m.unsent[j], m.unsent[i] })
			for i, d := range m.unsent {
				must(t, s.Write(d.from, d.report))
				if i == 10 {
					must(t, s.Sync())
				}
			}
			// How many numbers the crash draws depends on Pebble's goroutines, so the model must not share them.
			crashes := rand.New(rand.NewPCG(3, uint64(round)))
			disk = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: round % 2 * 50, RNG: crashes})
			must(t, s.Close())
			s = openStore(t, Options{Dir: s.o.Dir, fs: disk})
			for _, d := range m.unsent[11:] {
				must(t, s.Write(d.from, d.report))
			}
			must(t, errors.Join(s.expire(time.Now()), s.Sync()))
			m.unsent = nil

			for i := range 15 {
				q := m.query()
				if i == 0 { // The store rounds this end up to now.
					q.Until = time.Now().Add(-1)
				}
				u, err := s.Usage(t.Context(), q)
				must(t, err)
				got := map[modelKey]uint64{}
				for _, row := range u.Rows {
					for _, r := range row.Results {
						got[modelKey{row.UsageKey, r.Reason}] += r.N
					}
				}
				if want := m.answer(q, u); !maps.Equal(got, want) || u.Since.After(q.Since) || q.Until.Sub(u.Until) >= day || !u.IncompleteSince.IsZero() {
					t.Fatalf("at %v, %+v read %v to %v, incomplete since %v:\ngot  %v\nwant %v", time.Now(), q, u.Since, u.Until, u.IncompleteSince, got, want)
				}
			}
		}
	})
}

func TestAMissingReportIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := openStore(t, Options{}), usage.NewCounter()
		var reports [][]byte
		began := time.Now()
		for range 3 {
			time.Sleep(time.Minute)
			c.Add(usage.Request{Consumer: "acme", Endpoint: orders, End: time.Now()})
			reports = append(reports, c.Take()...)
		}
		must(t, errors.Join(s.Write(gw1, reports[0]), s.Write(gw1, reports[2]), s.Close()))
		s = openStore(t, s.o)
		for _, want := range []time.Time{began.Add(time.Minute), {}} {
			u, err := s.Usage(t.Context(), tally.UsageQuery{Since: began})
			if err != nil || !u.IncompleteSince.Equal(want) {
				t.Fatalf("incomplete since %v, %v; want %v", u.IncompleteSince, err, want)
			}
			must(t, s.Write(gw1, reports[1]))
		}
	})
}

func TestAFloodOfNamesCountsAsOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const customers, subjects = 10_000, 20_000
		s := openStore(t, Options{})
		call(t, s, numbered("customer-", customers)...)
		call(t, s, numbered("subject-", subjects)...)
		call(t, s, numbered("customer-", customers)...)
		s = stopFor(t, s, 2*day)
		must(t, s.expire(time.Now()))
		call(t, s, "newcomer")
		got := requestsByName(t, s)
		if len(got) != lastingNames+2 || got["newcomer"] != 1 || got[""] != customers+subjects-lastingNames {
			t.Errorf("got %d rows, with %d requests of a newcomer and %d of others", len(got), got["newcomer"], got[""])
		}
		for _, name := range numbered("customer-", customers) {
			if got[name] != 2 {
				t.Fatalf("%s has %d requests; want 2", name, got[name])
			}
		}
	})
}

func TestScanReadsManyRowsInParts(t *testing.T) {
	s, c := openStore(t, Options{}), usage.NewCounter()
	const names, routes = 600, 100
	for _, route := range numbered("/", routes) {
		for _, name := range numbered("c", names) {
			c.Add(usage.Request{Consumer: name, Endpoint: &usage.Endpoint{Route: route}, End: time.Now()})
		}
		for _, report := range c.Take() {
			must(t, s.Write(gw1, report))
		}
	}
	q, rows := tally.UsageQuery{By: tally.ByConsumer | tally.ByEndpoint}, map[tally.UsageKey]uint64{}
	_, err := s.Scan(t.Context(), q, func(row tally.UsageRow) error {
		if rows[row.UsageKey] += row.Requests(); rows[row.UsageKey] != 1 {
			return fmt.Errorf("%v counts %d times", row.UsageKey, rows[row.UsageKey])
		}
		return nil
	})
	if err != nil || len(rows) != names*routes {
		t.Fatalf("got %d rows, %v; want %d", len(rows), err, names*routes)
	}
}

// filesWith returns the files below dir that contain text.
func filesWith(t *testing.T, dir, text string) (paths []string) {
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(text)) {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func TestErase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := statetest.Memory(t)
		root, elsewhere := t.TempDir(), t.TempDir()
		s := openStore(t, Options{Dir: filepath.Join(root, Folder), Backups: filepath.Join(root, "backups")})
		call(t, s, "acme")
		call(t, s, "globex")
		late := reportOf("globex")
		must(t, errors.Join(s.Snapshot(filepath.Join(s.o.Backups, "1", Folder)), s.Snapshot(filepath.Join(elsewhere, Folder))))
		if files := filesWith(t, root, "globex"); len(files) != 2 {
			t.Fatalf("the name is in %v; want it in the store and in its backup", files)
		}

		must(t, errors.Join(s.Erase(t.Context(), control, "globex"), s.Write(gw1, late[0]), s.Close()))
		if files := filesWith(t, root, "globex"); len(files) > 0 {
			t.Errorf("the erased name is in %v", files)
		}
		s = openStore(t, s.o)
		must(t, s.LoadErasures(t.Context(), control))
		time.Sleep(usage.Step)
		call(t, s, "globex") // It must not get its former number.
		must(t, s.LoadErasures(t.Context(), control))
		wantRequests(t, s, map[string]uint64{"acme": 1, "": 2, "globex": 1})

		dataDir := t.TempDir()
		must(t, Restore(filepath.Join(elsewhere, Folder), time.Now(), dataDir))
		s = openStore(t, Options{Dir: filepath.Join(dataDir, Folder)})
		must(t, s.LoadErasures(t.Context(), control))
		wantRequests(t, s, map[string]uint64{"acme": 1, "": 1})
	})
}

func TestOtherManagersFollowAnErasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := statetest.Memory(t)
		peer := openStore(t, Options{})
		call(t, peer, "acme", "globex")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- peer.Run(ctx, control) }()
		synctest.Wait()
		must(t, openStore(t, Options{}).Erase(ctx, control, "globex"))
		time.Sleep(time.Second)
		wantRequests(t, peer, map[string]uint64{"acme": 1, "": 1})
		if files := filesWith(t, peer.o.Dir, "globex"); len(files) > 0 {
			t.Errorf("the erased name is in %v", files)
		}
		cancel()
		must(t, <-done)
	})
}

func TestABrokenStoreStopsAskingForRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, report := openStore(t, Options{}), reportOf("acme")[0]
		obstacle := filepath.Join(s.o.Dir, namesFile)
		must(t, os.MkdirAll(filepath.Join(obstacle, "folder"), 0o700))
		for _, want := range []bool{true, true, false} {
			err := s.Write(gw1, report)
			if _, retry := errors.AsType[unavailable](err); err == nil || retry != want {
				t.Fatalf("got %v, with a retry: %v; want an error, and %v", err, retry, want)
			}
			time.Sleep(patience)
		}
		must(t, errors.Join(os.RemoveAll(obstacle), s.Write(gw1, report)))
		wantRequests(t, s, map[string]uint64{"acme": 1})
	})
}

func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, Options{})
		call(t, s, "acme", "globex")
		s = stopFor(t, s, 397*day)
		call(t, s, "acme")
		must(t, s.expire(time.Now()))
		wantRequests(t, s, map[string]uint64{"acme": 2, "globex": 1})
		s = stopFor(t, s, 5*day)
		must(t, s.expire(time.Now()))
		wantRequests(t, s, map[string]uint64{"acme": 1})
		if files := filesWith(t, s.o.Dir, "globex"); len(files) > 0 {
			t.Errorf("the expired name is in %v", files)
		}
	})
}

// TestDamagedFiles truncates and corrupts each file. The store must open, and go on counting.
func TestDamagedFiles(t *testing.T) {
	whole := openStore(t, Options{})
	call(t, whole, "acme", "globex")
	must(t, errors.Join(whole.db.Flush(), whole.Close()))
	files, _ := filepath.Glob(filepath.Join(whole.o.Dir, dbFolder, "*"))
	for _, file := range append(files, filepath.Join(whole.o.Dir, namesFile)) {
		b, _ := os.ReadFile(file)
		for _, damaged := range [][]byte{b[:len(b)/2], bytes.ToUpper(b)} {
			dir := filepath.Join(t.TempDir(), Folder)
			name, _ := filepath.Rel(whole.o.Dir, file)
			must(t, errors.Join(damage.Copy(whole.o.Dir, dir), os.WriteFile(filepath.Join(dir, name), damaged, 0o600)))
			s := openStore(t, Options{Dir: dir})
			call(t, s, "initech")
			if got := requestsByName(t, s); got["initech"] != 1 || got["acme"] > 1 {
				t.Errorf("with a damaged %s: got %v", name, got)
			}
		}
	}
}

func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := openStore(t, Options{}), usage.NewCounter()
		call(t, s, "steady", "gone")
		s = stopFor(t, s, 3*day)
		call(t, s, "steady", "steady", "fresh")
		c.Add(usage.Request{Consumer: "steady", Endpoint: orders, Status: 500, Reason: reason.BackendStatus, End: time.Now(), Took: time.Second})
		must(t, s.Write(gw1, c.Take()[0]))
		for q, want := range map[api.ConsumerQuery]string{
			{}: "[steady fresh]", {Limit: 1}: "[steady]", {Search: "RES"}: "[fresh]",
			{Show: api.ShowFailing}: "[steady]", {Show: api.ShowNew}: "[fresh]", {Show: api.ShowQuiet}: "[gone]",
		} {
			q.Since = time.Now().Add(-day)
			list, err := s.List(t.Context(), q, filter.Groups{})
			var names []string
			for _, row := range list.Rows {
				names = append(names, row.Consumer)
			}
			if err != nil || fmt.Sprint(names) != want || list.Total.Requests != 4 || list.Consumers != 2 || list.Failing != 1 || list.New != 1 {
				t.Fatalf("%+v: got %+v, %v; want %s", q, list, err, want)
			}
			if l := list.Total.Latency; l.P50 < 0.0008 || l.P50 > 0.0012 || l.P99 < 0.8 || l.P99 > 1.2 {
				t.Errorf("latency %+v; want 1 ms and 1 s", l)
			}
		}
		for _, q := range []api.ConsumerQuery{{By: "backend"}, {Show: "old"}, {By: "node"}, {Show: api.ShowNew, By: "total"}} {
			if _, err := s.List(t.Context(), q, filter.Groups{}); !errors.Is(err, tally.ErrUsageQuery) {
				t.Errorf("%+v: got %v; want an invalid query", q, err)
			}
		}
	})
}

func TestExport(t *testing.T) {
	s := openStore(t, Options{})
	want := map[string]string{
		"acme": "acme", `a,"b"`: `a,"b"`, "=1+1": "'=1+1", "@x": "'@x", "-2": "'-2", "007": "'007", "'q": "''q", " =1": "' =1",
		"true": "'true", "Dec 1": "'Dec 1", "a;=1+1": "a;=1+1",
	}
	call(t, s, slices.Collect(maps.Keys(want))...)
	export, err := s.Export(api.ConsumerQuery{Since: time.Now().Add(-2 * day), Step: day}, filter.Groups{})
	must(t, err)
	var asCSV, asJSON bytes.Buffer
	var decoded api.ConsumerExport
	must(t, errors.Join(export.WriteCSV(t.Context(), &asCSV), export.WriteJSON(t.Context(), &asJSON), json.Unmarshal(asJSON.Bytes(), &decoded)))
	if !bytes.Contains(asCSV.Bytes(), []byte(`"a;=1+1"`)) {
		t.Errorf("a name with another locale's separator is not quoted:\n%s", &asCSV)
	}
	records, err := csv.NewReader(&asCSV).ReadAll()
	if err != nil || len(records) != len(want)+1 || len(decoded.Rows) != len(want) {
		t.Fatalf("got %d records, %v, and %d rows for %d consumers", len(records), err, len(decoded.Rows), len(want))
	}
	for _, row := range decoded.Rows {
		if !slices.ContainsFunc(records, func(r []string) bool { return r[2] == want[row.Consumer] && r[9] == "1" }) {
			t.Errorf("%q is not %q in the CSV", row.Consumer, want[row.Consumer])
		}
	}
}

func FuzzReadNames(f *testing.F) {
	f.Add(appendLine(nil, "a \"b\"\n", entry{1, 2}))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, namesFile), b, 0o600))
		n, _ := readNames(dir)
		must(t, n.writeTo(dir))
		if again, err := readNames(dir); err != nil || !maps.Equal(again.byName, n.byName) {
			t.Fatalf("round trip of %v: got %v, %v", n.byName, again.byName, err)
		}
	})
}
