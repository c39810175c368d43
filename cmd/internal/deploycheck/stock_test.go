//go:build slow && !race

package deploycheck_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/deploycheck"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var (
	firstSeed = flag.Uint64("edit-seed", 1, "seed of the first edit of TestCheckAgreesWithTheStockGateway")
	editCount = flag.Int("edits", 0, "number of its edits (default 40, and 500 in a bulk run)")
)

// TestCheckAgreesWithTheStockGateway edits a file, serves both versions with the stock gateway, and sends the
// same requests to both. Only the start, the responses and the backend's calls decide whether the edit does harm.
func TestCheckAgreesWithTheStockGateway(t *testing.T) {
	const (
		minCaught      = 0.98
		maxFalseAlarms = 0.02
	)
	program := stock.Program(t)
	var mu sync.Mutex
	counts := map[string]int{}
	t.Run("seed", func(t *testing.T) {
		for i := range uint64(cmp.Or(*editCount, testkit.Bulk(500, 40))) {
			seed := *firstSeed + i
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				grades := playEdit(t, program, seed)
				mu.Lock()
				defer mu.Unlock()
				for _, grade := range grades {
					counts[grade]++
				}
			})
		}
	})
	t.Logf("%d of %d harmful edits failed, and %d of %d harmless ones; %d of %d edits that made a difference passed without a word, %d of them harmful",
		counts[harmful]-counts[missed], counts[harmful], counts[falseAlarm], counts[harmless], counts[silent], counts[different], counts[silentHarm])
	if float64(counts[harmful]-counts[missed]) < minCaught*float64(counts[harmful]) {
		t.Error("too many harmful edits passed")
	}
	if float64(counts[falseAlarm]) > maxFalseAlarms*float64(counts[harmless]) {
		t.Error("too many harmless edits failed")
	}
	if counts[silent] > 0 {
		t.Error("an edit made a difference, and the check said nothing")
	}
}

// These are the grades of an edit. One edit gets several.
const (
	harmful    = "harmful"
	harmless   = "harmless"
	different  = "different"
	missed     = "MISSED"
	falseAlarm = "FALSE ALARM"
	silent     = "SILENT"
	silentHarm = "SILENT HARM"
)

// A trial is one edit of a file.
type trial struct {
	old, new object
	edits    []string
	// isSlow is set if some requests of each endpoint take as long as slowCall.
	isSlow bool
}

func drawTrial(seed uint64) trial {
	ed := editor{rand.New(rand.NewPCG(seed, 0))}
	for {
		tr := trial{old: ed.file()}
		if ed.oneIn(3) { // Files that run have mistakes too.
			ed.edit(tr.old)
		} else if ed.oneIn(6) {
			ed.slip(tr.old, true)
		}
		tr.old = clone(tr.old)
		tr.new = clone(tr.old)
		edits := 1 + ed.IntN(2)
		if ed.oneIn(3) {
			tr.edits = append(tr.edits, ed.slip(tr.new, false))
			edits--
		}
		for range edits {
			tr.edits = append(tr.edits, ed.edit(tr.new))
		}
		text := fmt.Sprint(tr.edits)
		tr.isSlow = strings.Contains(text, "timeout") || strings.Contains(text, "concurrent_calls") || strings.Contains(text, "add a backend")
		if isServable(tr.old) {
			return tr
		}
	}
}

// isServable reports whether Lura starts with a file.
func isServable(file object) bool {
	return !slices.ContainsFunc(children(file, "endpoints"), func(e object) bool {
		return e["output_encoding"] == "no-op" && len(children(e, "backend")) > 1
	})
}

// playEdit returns the grades of one edit. A busy machine can delay a slow call past its timeout, or stretch a
// burst until the bucket refills, so the gateways get two more runs before a disagreement counts.
func playEdit(t *testing.T, program string, seed uint64) (grades []string) {
	const runs = 3
	tr := drawTrial(seed)
	for run := 1; ; run++ {
		was := observe(t, program, tr.old, tr.isSlow)
		if was == nil {
			t.Fatalf("the gateway does not start with the old file: %s", encode(tr.old))
		}
		is := observe(t, program, tr.new, tr.isSlow)
		harms := tr.harms(was, is)
		report := tr.check(t, was)
		grades = grade(len(harms) > 0, differs(was, is), report)
		agrees := !slices.Contains(grades, missed) && !slices.Contains(grades, falseAlarm) && !slices.Contains(grades, silent)
		if !agrees && run < runs {
			continue
		}
		slow := slices.DeleteFunc(slices.Sorted(maps.Keys(was)), func(name string) bool { return !was[name].servesSlow })
		t.Logf("seed %d is %s, with slow requests to %s: %q", seed, encode(grades), encode(slow), tr.edits)
		if !agrees {
			t.Logf("harm: %q\ncheck: %+v\nold: %s\nnew: %s", harms, report.Findings, encode(tr.old), encode(tr.new))
		}
		return grades
	}
}

func grade(isHarmful, isDifferent bool, r deploycheck.Report) (grades []string) {
	fails := r.Result == api.VerdictFail
	speaks := slices.ContainsFunc(r.Findings, func(f deploycheck.Finding) bool { return f.Kind != "endpoint_unused" })
	for grade, applies := range map[string]bool{
		harmful:    isHarmful,
		harmless:   !isHarmful,
		different:  isDifferent,
		missed:     isHarmful && !fails,
		falseAlarm: !isHarmful && r.Result != api.VerdictPass,
		silent:     isDifferent && !speaks,
		silentHarm: isHarmful && !speaks,
	} {
		if applies {
			grades = append(grades, grade)
		}
	}
	slices.Sort(grades)
	return grades
}

// check judges the edit against a month of the traffic that the old gateway served.
func (tr trial) check(t *testing.T, was map[string]*behavior) deploycheck.Report {
	in := deploycheck.Input{MinDays: 7, History: api.UseHistory{Days: 30}}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		use := api.EndpointUse{Endpoint: name, Requests: 1000, Durations: []api.DurationBucket{{UpTo: 0.01, Requests: 900}}}
		if was[name].servesSlow {
			use.Durations = append(use.Durations, api.DurationBucket{Over: slowCall.Seconds(), UpTo: slowCall.Seconds() + 0.05, Requests: 100})
		}
		in.History.Endpoints = append(in.History.Endpoints, use)
	}
	var err error
	in.Old, err = deploycheck.Read("old.json", encode(tr.old))
	if err != nil {
		t.Fatalf("the check refuses a file that the gateway serves: %v", err)
	}
	in.New, err = deploycheck.Read("new.json", encode(tr.new))
	if err != nil { // That stops a pipeline too.
		return deploycheck.Report{Result: api.VerdictFail, Findings: []deploycheck.Finding{{Text: err.Error()}}}
	}
	return deploycheck.Check(in)
}

// missing returns the members of a that b lacks.
func missing(a, b set) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if a[name] && !b[name] {
			names = append(names, name)
		}
	}
	return names
}

func differs(was, is map[string]*behavior) bool {
	for _, all := range []map[string]*behavior{was, is} {
		for _, b := range all {
			for _, s := range []set{b.admitted, b.fromClient, b.forged, b.shown, b.heard, b.browser, b.limits} {
				maps.DeleteFunc(s, func(_ string, isMember bool) bool { return !isMember })
			}
		}
	}
	return !reflect.DeepEqual(was, is)
}

func endpointNamed(file object, name string) object {
	all := children(file, "endpoints")
	return all[slices.IndexFunc(all, func(e object) bool { return nameOf(e) == name })]
}

// mentions reports whether a part of a file has a text as one of its values.
func mentions(part any, text string) bool {
	return strings.Contains(strings.ToLower(string(encode(part))), `"`+strings.ToLower(text)+`"`)
}

// harms says how the new gateway is worse for clients or backends.
func (tr trial) harms(was, is map[string]*behavior) (found []string) {
	if is == nil {
		return []string{"the gateway does not start"}
	}
	for name, b := range is {
		if was[name] == nil && !b.servesAValidClient() {
			found = append(found, "the new "+name+" serves nobody")
		}
	}
	identities := set{"X-Forwarded-For": true}
	for _, b := range slices.Concat(slices.Collect(maps.Values(was)), slices.Collect(maps.Values(is))) {
		maps.Copy(identities, b.fromToken)
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is[name] == nil {
			found = append(found, name+" is gone")
			continue
		}
		c := comparison{was[name], is[name], endpointNamed(tr.old, name), endpointNamed(tr.new, name)}
		harms := c.intruders()
		if c.was.serves && !c.is.serves {
			harms = append(harms, "serves no valid client")
		}
		if c.locksOutTokens() {
			harms = append(harms, "takes no token that passed")
		}
		if c.was.serves && c.is.serves {
			harms = slices.Concat(harms, c.responseHarms(), c.callHarms(identities), c.browserHarms(tr.old), c.limitHarms())
		}
		for _, harm := range harms {
			found = append(found, name+": "+harm)
		}
	}
	return found
}

func (b *behavior) servesAValidClient() bool {
	return slices.Contains(slices.Collect(maps.Values(b.heard)), true)
}

// A comparison has the behaviors of one endpoint, and its settings. These only tell what its clients send.
type comparison struct {
	was, is  *behavior
	old, new object
}

// intruders returns the callers that get in now. One that has a right which the edit added is meant to.
func (c comparison) intruders() (found []string) {
	isAdded := func(right string) bool { return mentions(c.new, right) && !mentions(c.old, right) }
	for _, who := range callers {
		isNew := c.is.admitted[who.name] && !c.was.admitted[who.name]
		wasInvalid := who.isNeverValid || c.was.accepts
		if isNew && wasInvalid && !slices.ContainsFunc(who.holds, isAdded) {
			found = append(found, "lets in "+who.name)
		}
	}
	return found
}

// locksOutTokens reports whether the keys stay, and no issuer whose tokens passed is left.
func (c comparison) locksOutTokens() bool {
	const otherKeys = upstream + "/keys/b"

	remains := func(i issuer) bool {
		key := fmt.Sprint("issuer ", i)
		return c.was.other[key] == "true" && c.is.other[key] == "true"
	}
	return c.was.accepts && mentions(c.old, otherKeys) == mentions(c.new, otherKeys) && !slices.ContainsFunc(issuers, remains)
}

// sends reports whether the endpoint's clients send a header. A request without a body has no type, unless the file expects one.
func (c comparison) sends(header string) bool {
	expectsType := mentions(c.old["input_headers"], header) || mentions(c.old["backend"], header)
	return header != "Content-Type" || methodOf(c.old) != http.MethodGet || expectsType
}

func (c comparison) callHarms(identities set) (found []string) {
	add := func(what string, facts []string, counts func(name string) bool) {
		for _, fact := range facts {
			words := strings.Fields(fact)
			isStillCalled := c.was.called[words[0]] && c.is.called[words[0]]
			if isStillCalled && counts(words[len(words)-1]) {
				found = append(found, what+" "+fact)
			}
		}
	}
	always := func(string) bool { return true }
	add("loses", missing(c.was.arrives, c.is.arrives), c.sends)
	add("accepts a forged", missing(c.is.forged, c.was.forged), func(header string) bool { return identities[header] })
	add("no longer refuses", missing(c.is.unchecked, c.was.unchecked), always)
	add("shows the hidden field of", missing(c.is.shown, c.was.shown), func(backend string) bool {
		return c.was.heard[backend] // An empty response hides no field on purpose.
	})
	if c.was.servesSlow && !c.is.servesSlow {
		found = append(found, "cuts off slow requests")
	}
	return found
}

func (c comparison) responseHarms() (found []string) {
	for _, backend := range missing(c.was.heard, c.is.heard) {
		if c.is.called[backend] {
			found = append(found, "drops the response of "+backend)
		}
	}
	if c.was.failure >= http.StatusBadRequest && c.is.failure == http.StatusOK {
		found = append(found, "turns an error into a success")
	}
	return found
}

// browserHarms returns what pages may no longer do. They send the token, and the headers that the old file lists or forwards.
func (c comparison) browserHarms(oldFile object) (found []string) {
	tokenHeader := "Authorization"
	if mentions(c.old["extra_config"], "X-Token") {
		tokenHeader = "X-Token"
	}
	for _, fact := range missing(c.was.browser, c.is.browser) {
		_, header, isHeader := strings.Cut(fact, " sends ")
		carriesToken := header == tokenHeader && !c.was.admitted["no token"]
		typesBody := header == "Content-Type" && methodOf(c.old) != http.MethodGet
		isForwarded := c.was.fromClient[header] && c.sends(header)
		if !isHeader || carriesToken || typesBody || isForwarded || mentions(oldFile["extra_config"], header) {
			found = append(found, "no longer lets the page "+fact)
		}
	}
	return found
}

func (c comparison) limitHarms() (found []string) {
	const refusesAll = "refuses a new client"

	switch {
	case c.is.other[refusesAll] == "true" && c.was.other[refusesAll] != "true":
		return []string{"has a limit that refuses everybody"}
	case c.is.other[refusesAll] == "true":
		return nil
	}
	for _, limit := range missing(c.was.limits, c.is.limits) {
		found = append(found, "loses the limit "+limit)
	}
	return found
}
