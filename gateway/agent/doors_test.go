package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestNoFallbackOpensADoor plays mishaps on a node with real workers, while an intruder tries its endpoints.
func TestNoFallbackOpensADoor(t *testing.T) {
	const rounds = 4

	for seed := range testkit.Bulk(60, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.Parallel(t)
			dice := rand.New(rand.NewPCG(uint64(seed), 0))
			s := newSiege(t)
			s.push(drawLayout(dice))
			s.prove()
			for range rounds {
				s.playRound(dice)
			}
			s.recover()
		})
	}
}

// TestFallbacksThatOpenedDoors has the sequences that once let the intruder in.
func TestFallbacksThatOpenedDoors(t *testing.T) {
	open := layout{}
	needing := func(v nodeValue) layout { return layout{locks: [3]lock{password}, needs: []nodeValue{v}} }
	for name, play := range map[string]func(s *siege){
		"a worker is killed without a file": func(s *siege) {
			s.push(needing(referencedFile))
			s.prove()
			s.take(referencedFile)
			s.kill()
		},
		"a worker is killed without a file that it reads itself": func(s *siege) {
			s.push(needing(namedFile))
			s.prove()
			s.take(namedFile)
			s.kill()
		},
		"a node restarts without the variable of a new protection": func(s *siege) {
			s.push(open)
			s.prove()
			s.push(needing(variable))
			s.prove()
			s.take(variable)
			s.restart()
		},
		"it restarts before that revision is its last good one": func(s *siege) {
			s.push(open)
			s.prove()
			s.push(needing(variable))
			s.take(variable)
			s.restart()
		},
		"the revision before has a retired key": func(s *siege) {
			s.push(layout{locks: [3]lock{apiKey}, hasOldKey: true})
			s.prove()
			s.push(layout{locks: [3]lock{apiKey}, needs: []nodeValue{variable}})
			s.prove()
			s.take(variable)
			s.kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Parallel(t)
			s := newSiege(t)
			play(s)
			s.toggleManager()
			s.restart()
			s.recover()
		})
	}
}

// A lock is what an endpoint asks of its clients.
type lock int

const (
	unlocked lock = iota
	password
	apiKey
	token
	locks
)

// A nodeValue is something that a revision can need of its node.
type nodeValue int

const (
	variable nodeValue = iota
	referencedFile
	// namedFile is one that the worker reads.
	namedFile
	nodeValues
)

// oldKey is the API key that the intruder holds.
const oldKey = "the-key-of-a-former-partner"

// A layout describes a revision with the endpoints /e0, /e1 and /e2.
type layout struct {
	locks     [3]lock
	hasOldKey bool
	needs     []nodeValue
}

func drawLayout(dice *rand.Rand) (l layout) {
	for i := range l.locks {
		if dice.IntN(2) == 0 {
			l.locks[i] = lock(dice.IntN(int(locks)))
		}
	}
	l.hasOldKey = dice.IntN(2) == 0
	for v := range nodeValues {
		if dice.IntN(2) == 0 {
			l.needs = append(l.needs, v)
		}
	}
	return l
}

// keepsOut reports whether endpoint i refuses the intruder.
func (l layout) keepsOut(i int) bool {
	return l.locks[i] != unlocked && (l.locks[i] != apiKey || !l.hasOldKey)
}

// A revision is a layout that was pushed.
type revision struct {
	layout
	ref api.RevisionRef
}

// A siege is a node, its manager and an intruder. The node's own file has all endpoints without a lock.
type siege struct {
	*node
	dir, variable string
	lacks         [nodeValues]bool
	isManagerAway bool
	// wasKilled is set once a worker of the assigned revision was killed, and hasCrashed once one has crashed.
	wasKilled, hasCrashed bool

	// mu guards what follows. The intruder holds it during a request.
	mu sync.Mutex
	// assigned is the revision of the plan, and ran the last one that the node was seen to run for a plan.
	assigned, ran revision
	breach        string
}

func newSiege(t *testing.T) *siege {
	s := &siege{node: newNode(t, newManager(t)), dir: t.TempDir()}
	s.variable = fmt.Sprintf("SIEGE_%d", s.port) // Tests run in parallel.
	s.allow = krakendfile.AllowList{Env: []string{s.variable}, Files: []string{s.dir + "/"}}
	s.workerArgs = []string{silentWorker}
	for v := range nodeValues {
		s.give(v)
	}
	s.write(s.file, s.render(layout{}, 0))
	s.run()

	var intruder sync.WaitGroup
	intruder.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for t.Context().Err() == nil {
			s.intrude()
			<-tick.C
		}
	})
	t.Cleanup(func() {
		intruder.Wait()
		s.take(variable)
	})
	return s
}

func (s *siege) path(v nodeValue) string { return filepath.Join(s.dir, fmt.Sprint("value", int(v))) }

// render returns the configuration of a layout. Its endpoint /which answers with the number n.
func (s *siege) render(l layout, n binnacle.Revision) []byte {
	type object = map[string]any
	endpoint := func(path, calls string, extra object) object {
		backend := object{"url_pattern": calls, "encoding": "no-op"}
		return object{"endpoint": path, "output_encoding": "no-op", "extra_config": extra, "backend": []any{backend}}
	}
	blocks := map[lock]object{
		unlocked: {},
		password: {"auth/basic": object{"users": object{"ann": annsHash}}},
		apiKey:   {"auth/api-keys": object{"roles": []string{"partner"}}},
		token:    {"auth/validator": object{"alg": "RS256", "jwk_url": s.backend.URL, "disable_jwk_security": true}},
	}
	endpoints := []any{endpoint("/which", "/"+n.String(), object{})}
	for i, lock := range l.locks {
		path := fmt.Sprint("/e", i)
		endpoints = append(endpoints, endpoint(path, path, blocks[lock]))
	}
	needing := map[nodeValue]object{
		variable:       endpoint("/variable", "/v/${env:"+s.variable+"}", object{}),
		referencedFile: endpoint("/file", "/f/${file:"+s.path(referencedFile)+"}", object{}),
		namedFile:      endpoint("/named", "/n", object{"auth/basic": object{"htpasswd_path": s.path(namedFile)}}),
	}
	for _, v := range l.needs {
		endpoints = append(endpoints, needing[v])
	}
	keys := []any{object{"key": "the-key-of-a-present-partner", "roles": []string{"partner"}}}
	if l.hasOldKey {
		keys = append(keys, object{"key": oldKey, "roles": []string{"partner"}})
	}
	config, err := json.Marshal(object{
		"version": 3, "port": s.port, "listen_ip": "127.0.0.1", "timeout": "1m", "host": []string{s.backend.URL}, "endpoints": endpoints,
		"extra_config": object{"auth/api-keys": object{"keys": keys}, "router": object{"disable_access_log": true}},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return config
}

// annsHash has the form of a bcrypt hash.
const annsHash = "$2a$04$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZ01232"

// ask returns the status of a response to the intruder, or 0 if there is none.
func (s *siege) ask(path string) int {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d%s", s.port, path), nil)
	if err != nil {
		return 0
	}
	req.Header.Set("Authorization", "Bearer "+oldKey)
	req.Close = true
	resp, err := (&http.Client{Timeout: testkit.Timeout}).Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// intrude tries the endpoints that must be closed. Until the node runs the assigned revision, it may also run the one before.
func (s *siege) intrude() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.ran.locks {
		path := fmt.Sprint("/e", i)
		if s.ran.keepsOut(i) && s.assigned.keepsOut(i) && s.ask(path) == http.StatusOK {
			s.breach = cmp.Or(s.breach, fmt.Sprintf("%s let the intruder in, although revision %d protects it", path, s.ran.ref.Number))
		}
	}
}

// check waits until the node answers, and fails if the intruder has ever got in.
func (s *siege) check() {
	s.t.Helper()
	testkit.WaitFor(s.t, "an answer", func() bool { return s.ask("/__health") != 0 })
	runsAssigned := s.runs(s.assigned)
	s.mu.Lock()
	if runsAssigned {
		s.ran = s.assigned
	}
	s.mu.Unlock()
	s.intrude()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.breach != "" {
		s.t.Fatal(s.breach)
	}
	if last := s.agent.Status().Status.Attempted; last.GivenUp() && !s.hasCrashed {
		s.t.Fatalf("the node gave revision %d up without a crash: %s", last.Number, last.Error)
	}
}

func (s *siege) runs(r revision) bool {
	got, _ := s.get("/which")
	return got == "/"+r.ref.Number.String()
}

func (s *siege) canRun(r revision) bool {
	return !slices.ContainsFunc(r.needs, func(v nodeValue) bool { return s.lacks[v] })
}

// playRound may roll out a revision. It then draws what the node lacks, and makes it start a worker.
func (s *siege) playRound(dice *rand.Rand) {
	s.t.Helper()
	oneIn := func(n int) bool { return dice.IntN(n) == 0 }
	drawValues := func(lacksOneIn int) {
		for v := range nodeValues {
			if oneIn(lacksOneIn) {
				s.take(v)
			} else {
				s.give(v)
			}
		}
	}
	if !oneIn(3) {
		drawValues(8)
		s.push(drawLayout(dice))
	}
	if !oneIn(3) {
		s.prove()
	}
	if oneIn(3) {
		s.toggleManager()
	}
	drawValues(2)
	mishaps := []func(){s.restart, s.restart, s.kill, s.kill, s.crash}
	mishaps[dice.IntN(len(mishaps))]()
}

// push assigns a new revision, and waits until the node has applied or refused it.
func (s *siege) push(l layout) {
	s.t.Helper()
	if s.isManagerAway {
		s.toggleManager()
		s.restart() // It would take up to 15 s to reconnect.
	}
	n := s.assigned.ref.Number + 1
	s.t.Logf("push revision %d: %+v", n, l)
	config := s.render(l, n)
	s.mu.Lock()
	// The node may have got to run the last one just now.
	for i := range s.ran.locks {
		if !s.assigned.keepsOut(i) {
			s.ran.locks[i] = unlocked
		}
	}
	s.assigned = revision{l, s.m.push(n, config)}
	s.mu.Unlock()
	s.wasKilled = false
	testkit.WaitFor(s.t, "the node's answer", func() bool {
		status := s.agent.Status().Status
		last := status.Attempted
		isRefused := last != nil && last.Number == n && last.Error != ""
		if isRefused && s.canRun(s.assigned) {
			s.t.Fatalf("revision %d was refused: %s", n, last.Error)
		}
		return isRefused || status.Applied != nil && status.Applied.Number == n
	})
	s.check()
}

// prove waits until the revision that the node was ordered to run is its last good one. It reports false if another runs.
func (s *siege) prove() bool {
	s.t.Helper()
	s.check()
	if !s.runs(s.ran) {
		return false
	}
	s.t.Logf("prove revision %d", s.ran.ref.Number)
	testkit.WaitFor(s.t, "a last good revision", func() bool {
		good := s.agent.Status().Status.LastGood
		return good != nil && good.Number >= s.ran.ref.Number
	})
	return true
}

func (s *siege) take(v nodeValue) {
	s.t.Logf("take value %d", v)
	s.lacks[v] = true
	if v == variable {
		os.Unsetenv(s.variable)
		return
	}
	os.Remove(s.path(v))
}

func (s *siege) give(v nodeValue) {
	s.t.Logf("give value %d", v)
	s.lacks[v] = false
	if v == variable {
		os.Setenv(s.variable, "some-secret")
		return
	}
	content := map[nodeValue]string{referencedFile: "another-secret", namedFile: "ann:" + annsHash}
	s.write(s.path(v), []byte(content[v]))
}

func (s *siege) toggleManager() {
	s.isManagerAway = !s.isManagerAway
	s.t.Logf("the manager is away: %t", s.isManagerAway)
	if s.isManagerAway {
		s.m.stop()
	} else {
		s.m.start()
	}
}

func (s *siege) restart() {
	s.t.Helper()
	s.t.Log("restart")
	if err := s.stop(); err != nil {
		s.t.Fatal(err)
	}
	s.run()
	s.check()
}

// kill ends the worker as a lack of memory does. A new revision may be given up for the second such end.
func (s *siege) kill() {
	s.t.Helper()
	if s.wasKilled && !s.prove() {
		return
	}
	s.wasKilled = true
	s.signal(syscall.SIGKILL)
}

// crash makes the workers of the last good revision crash until the node gives it up.
func (s *siege) crash() {
	s.t.Helper()
	if !s.prove() {
		return
	}
	s.hasCrashed = true
	for range crashesAfterApply {
		s.signal(syscall.SIGABRT)
	}
}

func (s *siege) signal(sig syscall.Signal) {
	s.t.Helper()
	s.t.Logf("signal the worker: %v", sig)
	s.endWorker(sig)
	s.check()
}

// recover gives all values back. The node must then serve without a new order, and with the revision that it ran.
func (s *siege) recover() {
	s.t.Helper()
	for v := range nodeValues {
		s.give(v)
	}
	testkit.WaitFor(s.t, "the node to serve again", func() bool {
		isBack := s.hasCrashed || s.runs(s.ran) || s.runs(s.assigned)
		return isBack && s.ask("/__health") == http.StatusOK
	})
	s.check()
}
