//go:build slow && !race

package truth

import (
	"testing"
	"time"
)

// regressions are scenarios that once had a wrong count. They do not depend on the table of troubles.
var regressions = []struct {
	name     string
	seed     uint64
	troubles []trouble
}{
	{"a new attribute at the limit on series", 115, []trouble{
		newAttributes{at: 150723 * ms},
		stockAhead{by: 86400 * sec},
		seriesLimit{},
		timing{midnight: 150 * sec, stockPhase: 7603 * ms, replicaLag: 20 * ms},
	}},
	{"split exports with a long past over a short restart", 119, []trouble{
		slowStock{interval: 15 * sec},
		fastExports{interval: 2 * sec},
		rolloutAndRollback{at: 302429 * ms},
		managerRestart{at: 189 * sec, lasting: 10 * sec},
		splitExports{},
		longPast{beganLongAgo},
		timing{midnight: 220 * sec, stockPhase: 5519 * ms, replicaLag: 20 * ms},
	}},
	{"split exports of a clock that is ahead are refused", 152, []trouble{
		splitExports{},
		stockAhead{by: 600 * sec},
		refusedStock{at: 149 * sec, lasting: 30 * sec},
		timing{midnight: 220 * sec, stockPhase: 6480 * ms, replicaLag: 1 * sec},
	}},
	{"replicas without start times are refused after a restart", 239, []trouble{
		slowStock{interval: 45 * sec},
		fastExports{interval: 2 * sec},
		rolloutAndRollback{at: 374608 * ms},
		managerRestart{at: 159 * sec, lasting: 30 * sec},
		collectorPool{},
		splitExports{},
		replica{},
		bothConventions{},
		newAttributes{at: 160591 * ms},
		longPast{unknownStarts},
		refusedStock{at: 189 * sec, lasting: 60 * sec},
		timing{midnight: 370 * sec, stockPhase: 7577 * ms, replicaLag: 1 * sec},
	}},
	{"refusals behind a pool of Collectors last into a restart", 245, []trouble{
		slowStock{interval: 15 * sec},
		managerRestart{at: 189 * sec, lasting: 60 * sec},
		collectorPool{},
		stockAhead{by: 86400 * sec},
		refusedStock{at: 139 * sec, lasting: 60 * sec},
		timing{midnight: 230 * sec, stockPhase: 1225 * ms, replicaLag: 20 * ms},
	}},
	{"a worker with fast exports starts at the end of a short outage", 300, []trouble{
		slowStock{interval: 60 * sec},
		fastExports{interval: 5 * sec},
		restarts{396398 * ms, 265320 * ms, 337678 * ms, 151705 * ms},
		spool{node: 2, at: 300201 * ms, lasting: 40 * sec},
		managerRestart{at: 179 * sec, lasting: 10 * sec},
		splitExports{},
		newAttributes{at: 196538 * ms},
		wrongClock{node: 1, behind: -3600 * sec, setRight: 360349 * ms},
		longPast{unknownStarts},
		timing{midnight: 210 * sec, stockPhase: 5486 * ms, replicaLag: 20 * ms},
	}},
	{"a worker starts and its clock is set during an outage", 1019, []trouble{
		restarts{253731 * ms, 291261 * ms, 376502 * ms, 228700 * ms},
		spool{node: 0, at: 248478 * ms, lasting: 120 * sec},
		wrongClock{node: 0, behind: 72000 * sec, setRight: 263523 * ms},
		longPast{beganLongAgo},
		seriesLimit{},
		refusedStock{at: 159 * sec, lasting: 30 * sec},
		timing{midnight: 350 * sec, stockPhase: 9309 * ms, replicaLag: 1 * sec},
	}},
	{"a worker starts while the manager is away", 1073, []trouble{
		restarts{130248 * ms, 189786 * ms, 357227 * ms, 404723 * ms},
		managerRestart{at: 159 * sec, lasting: 60 * sec},
		seriesLimit{},
		timing{midnight: 140 * sec, stockPhase: 6665 * ms, replicaLag: 1 * sec},
	}},
	{"an outage begins just after a worker has started", 1160, []trouble{
		restarts{199429 * ms, 187784 * ms, 226236 * ms, 308240 * ms},
		spool{node: 0, at: 209214 * ms, lasting: 80 * sec},
		collectorPool{},
		timing{midnight: 370 * sec, stockPhase: 5411 * ms, replicaLag: 20 * ms},
	}},
	{"a restarted stock gateway uses a stream again after the store has restored it", 1329, []trouble{
		fastExports{interval: 5 * sec},
		restarts{252609 * ms, 259459 * ms, 223773 * ms, 127473 * ms},
		rolloutAndRollback{at: 211299 * ms},
		managerRestart{at: 169 * sec, lasting: 50 * sec},
		noRetention{},
		replica{},
		bothConventions{},
		newAttributes{at: 336214 * ms},
		seriesLimit{},
		timing{midnight: 170 * sec, stockPhase: 5363 * ms, replicaLag: 1 * sec},
	}},
	{"a clock is set back before the manager restarts", 1491, []trouble{
		rolloutAndRollback{at: 156560 * ms},
		managerRestart{at: 189 * sec, lasting: 30 * sec},
		replica{},
		wrongClock{node: 0, behind: -60 * sec, setRight: 123400 * ms},
		timing{midnight: 390 * sec, stockPhase: 7453 * ms, replicaLag: 20 * ms},
	}},
	{"a clock is set back during an outage", 1496, []trouble{
		slowStock{interval: 15 * sec},
		restarts{331372 * ms, 353227 * ms, 339664 * ms, 387645 * ms},
		rolloutAndRollback{at: 400362 * ms},
		spool{node: 2, at: 159633 * ms, lasting: 110 * sec},
		collectorPool{},
		splitExports{},
		newAttributes{at: 347518 * ms},
		wrongClock{node: 2, behind: -60 * sec, setRight: 228434 * ms},
		timing{midnight: 250 * sec, stockPhase: 7501 * ms, replicaLag: 1 * sec},
	}},
	{"a stock gateway is refused just after its restart", 2243, []trouble{
		restarts{264358 * ms, 248318 * ms, 406342 * ms, 145654 * ms},
		newAttributes{at: 293780 * ms},
		seriesLimit{},
		refusedStock{at: 149 * sec, lasting: 10 * sec},
		timing{midnight: 420 * sec, stockPhase: 6550 * ms, replicaLag: 20 * ms},
	}},
	{"a slow gateway without start times loses an export", 2295, []trouble{
		slowStock{interval: 120 * sec},
		splitExports{},
		bothConventions{},
		longPast{unknownStarts},
		refusedStock{at: 179 * sec, lasting: 60 * sec},
		timing{midnight: 200 * sec, stockPhase: 2593 * ms, replicaLag: 1 * sec},
	}},
	{"a clock is set forward while another node spools", 2399, []trouble{
		restarts{126614 * ms, 203630 * ms, 345421 * ms, 120751 * ms},
		spool{node: 0, at: 312719 * ms, lasting: 70 * sec},
		managerRestart{at: 139 * sec, lasting: 10 * sec},
		wrongClock{node: 1, behind: 50 * sec, setRight: 324789 * ms},
		timing{midnight: 340 * sec, stockPhase: 6445 * ms, replicaLag: 20 * ms},
	}},
	{"spans fill the way to a slow manager", 1, []trouble{slowManager{response: 2 * sec}}},
	{"a steady delay looks like a clock", 1, []trouble{backlog{at: 139 * sec, growing: 120 * sec}}},
	{"the whole outage arrives late", 1, []trouble{
		refusingManager{at: 340500 * ms, lasting: 150 * sec},
		toldAs("default: all requests to DELETE /v1/orders/items/{id} failed"),
	}},
	{"the whole outage arrives within one round", 5003, []trouble{refusingManager{at: 326263 * ms, lasting: 110 * sec}}},
	{"a slow manager takes a long spool", 5048, []trouble{
		fastExports{interval: 5 * sec},
		slowManager{response: sec},
		refusingManager{at: 188700 * ms, lasting: 110 * sec},
	}},
	{"the disk fills while an export awaits its parts", 5006, []trouble{splitExports{}, fullDisk{at: 355500 * ms, lasting: 170 * sec}}},
	{"a spool arrives after the outage that it has seen", 352, []trouble{spool{node: 0, at: 352255 * ms, lasting: 120 * sec}}},
	{"the disk fills during a backlog", 9027, []trouble{
		slowStock{interval: 60 * sec},
		backlog{at: 159 * sec, growing: 110 * sec},
		fullDisk{at: 325500 * ms, lasting: 140 * sec},
		timing{midnight: 370 * sec, stockPhase: 4357 * ms, replicaLag: 1 * sec},
	}},
	{"a node is cut off and swaps its revision while the disk is full", 9029, []trouble{
		rolloutAndRollback{at: 389447 * ms},
		spool{node: 2, at: 339509 * ms, lasting: 90 * sec},
		fullDisk{at: 355500 * ms, lasting: 160 * sec},
		timing{midnight: 170 * sec, stockPhase: 2692 * ms, replicaLag: 1 * sec},
	}},
	{"a manager with a full disk refuses the end of the outage", 20033, []trouble{
		replica{},
		slowManager{response: 500 * ms},
		backlog{at: 159 * sec, growing: 70 * sec},
		refusingManager{at: 415456 * ms, lasting: 50 * sec},
		fullDisk{at: 315500 * ms, lasting: 180 * sec},
		timing{midnight: 420 * sec, stockPhase: 9785 * ms, replicaLag: 20 * ms},
	}},
	{"new exports hold up the end of a spool", 232, []trouble{
		fastExports{interval: 5 * sec},
		restarts{188431 * ms, 120679 * ms, 132336 * ms, 272317 * ms},
		rolloutAndRollback{at: 284435 * ms},
		spool{node: 0, at: 206666 * ms, lasting: 80 * sec},
		slowManager{response: 1 * sec},
		timing{midnight: 210 * sec, stockPhase: 2532 * ms, replicaLag: 1 * sec},
	}},
	{"the end of the outage overtakes its start", 252, []trouble{
		slowStock{interval: 30 * sec},
		restarts{170428 * ms, 368773 * ms, 190563 * ms, 364581 * ms},
		slowManager{response: 2 * sec},
		backlog{at: 169 * sec, growing: 90 * sec},
		refusingManager{at: 308294 * ms, lasting: 100 * sec},
		timing{midnight: 290 * sec, stockPhase: 5562 * ms, replicaLag: 20 * ms},
	}},
	{"split exports come again after the store has reloaded itself", 30029, []trouble{
		slowStock{interval: 30 * sec},
		splitExports{},
		fullDisk{at: 355500 * ms, lasting: 180 * sec},
		timing{midnight: 280 * sec, stockPhase: 5455 * ms, replicaLag: 1 * sec},
	}},
	{"only the end of the outage is seen on a full disk", 40234, []trouble{
		refusingManager{at: 317611 * ms, lasting: 90 * sec},
		fullDisk{at: 355500 * ms, lasting: 140 * sec},
		timing{midnight: 160 * sec, stockPhase: 579 * ms, replicaLag: 1 * sec},
	}},
	{"a worker starts and its clock is set back during an outage", 40151, []trouble{
		restarts{129461 * ms, 267228 * ms, 369411 * ms, 333688 * ms},
		wrongClock{node: 2, behind: -60 * sec, setRight: 400721 * ms},
		fullDisk{at: 315500 * ms, lasting: 150 * sec},
		timing{midnight: 210 * sec, stockPhase: 5345 * ms, replicaLag: 1 * sec},
	}},
	{"one export is overtaken in a backlog", 60225, []trouble{
		restarts{210614 * ms, 121565 * ms, 288449 * ms, 301307 * ms},
		replica{},
		backlog{at: 149 * sec, growing: 70 * sec},
		refusingManager{at: 219502 * ms, lasting: 20 * sec},
		timing{midnight: 170 * sec, stockPhase: 5530 * ms, replicaLag: 1 * sec},
	}},
	{"a second outage holds up the spool of the first", 60073, []trouble{
		slowStock{interval: 120 * sec},
		managerRestart{at: 189 * sec, lasting: 60 * sec},
		backlog{at: 159 * sec, growing: 90 * sec},
		refusingManager{at: 304309 * ms, lasting: 120 * sec},
		timing{midnight: 320 * sec, stockPhase: 5357 * ms, replicaLag: 20 * ms},
	}},
	{"one spool brings the start of the outage after its end", 50102, []trouble{
		fastExports{interval: 2 * sec},
		spool{node: 2, at: 335375 * ms, lasting: 50 * sec},
		slowManager{response: 1 * sec},
		backlog{at: 159 * sec, growing: 90 * sec},
		timing{midnight: 250 * sec, stockPhase: 3768 * ms, replicaLag: 1 * sec},
	}},
	{"the spools of the outage come one after another", 1, []trouble{
		spool{node: 0, at: 330500 * ms, lasting: 110 * sec},
		spool{node: 1, at: 330500 * ms, lasting: 150 * sec},
		spool{node: 2, at: 330500 * ms, lasting: 190 * sec},
		toldAs("all requests to"),
	}},
	{"one slow spool reaches the outage before the others", 1, []trouble{
		fastExports{interval: 2 * sec},
		slowManager{response: 1 * sec},
		spool{node: 0, at: 350500 * ms, lasting: 90 * sec},
		spool{node: 1, at: 270500 * ms, lasting: 170 * sec},
		spool{node: 2, at: 270500 * ms, lasting: 170 * sec},
	}},
	{"an export is refused at a Collector that its gateway has not used", 70059, []trouble{
		slowStock{interval: 60 * sec},
		collectorPool{},
		replica{},
		refusedStock{at: 159 * sec, lasting: 20 * sec},
		timing{midnight: 180 * sec, stockPhase: 8682 * ms, replicaLag: 20 * ms},
	}},
	{"a spool from before the outage arrives during it", 71041, []trouble{
		spool{node: 2, at: 255224 * ms, lasting: 110 * sec},
		refusingManager{at: 160523 * ms, lasting: 110 * sec},
		timing{midnight: 250 * sec, stockPhase: 1791 * ms, replicaLag: 1 * sec},
		toldAs("all requests to"),
	}},
	{"the outage of one node arrives late", 1, []trouble{
		spares{0, 2},
		spool{node: 1, at: 330500 * ms, lasting: 120 * sec},
		toldAs("only on gw-02"),
	}},
	{"the outage of one node arrives in a slow spool", 2, []trouble{
		spares{0, 2},
		slowManager{response: 2 * sec},
		spool{node: 1, at: 330500 * ms, lasting: 120 * sec},
		toldAs("only on gw-02"),
	}},
	{"the last failure of the outage is in a spool", 72184, []trouble{
		slowStock{interval: 60 * sec},
		spool{node: 2, at: 335756 * ms, lasting: 110 * sec},
		timing{midnight: 330 * sec, stockPhase: 8215 * ms, replicaLag: 1 * sec},
	}},
	{"the outage of one node arrives after the manager has restarted", 1, []trouble{
		spares{0, 2},
		spool{node: 1, at: 330500 * ms, lasting: 200 * sec},
		managerRestart{at: 459 * sec, lasting: 10 * sec},
		toldAs("only on gw-02"),
	}},
	{"a short outage lies within a long spool", 1, []trouble{
		shortOutage{lasting: 30 * sec},
		refusingManager{at: 60500 * ms, lasting: 450 * sec},
		toldAs("all requests to"),
	}},
	{"one node has reported only the time after the outage", 1000187, []trouble{
		spool{node: 0, at: 280500 * ms, lasting: 110 * sec},
		spool{node: 1, at: 380500 * ms, lasting: 150 * sec},
		spool{node: 2, at: 380500 * ms, lasting: 50 * sec},
		slowManager{response: 2 * sec},
		shortOutage{lasting: 30 * sec},
		timing{midnight: 380 * sec, stockPhase: 3469 * ms, replicaLag: 1 * sec},
		toldAs("all requests to"),
	}},
	{"a node is cut off just after its first failures", 1000260, []trouble{
		spares{0, 2},
		spool{node: 0, at: 380500 * ms, lasting: 120 * sec},
		spool{node: 1, at: 370500 * ms, lasting: 70 * sec},
		timing{midnight: 380 * sec, stockPhase: 7640 * ms, replicaLag: 1 * sec},
		toldAs("only on gw-02"),
	}},
	{"the first failures of one node look like a clump of the backend", 1000240, []trouble{
		spares{0, 2},
		spool{node: 1, at: 390500 * ms, lasting: 10 * sec},
		fastExports{interval: 5 * sec},
		timing{midnight: 380 * sec, stockPhase: 9698 * ms, replicaLag: 1 * sec},
		toldAs("only on gw-02"),
	}},
	{"the rest of an outage arrives when other nodes have returned", 1000367, []trouble{
		spares{0, 2},
		spool{node: 0, at: 340500 * ms, lasting: 100 * sec},
		spool{node: 1, at: 380500 * ms, lasting: 120 * sec},
		spool{node: 2, at: 300500 * ms, lasting: 140 * sec},
		timing{midnight: 380 * sec, stockPhase: 6481 * ms, replicaLag: 1 * sec},
	}},
	{"the disk fills between the split exports of two replicas", 80151, []trouble{
		rolloutAndRollback{at: 143561 * ms},
		splitExports{},
		replica{},
		newAttributes{at: 217790 * ms},
		longPast{past: unknownStarts},
		seriesLimit{},
		fullDisk{at: 355500 * ms, lasting: 160 * sec},
		timing{midnight: 150 * sec, stockPhase: 1564 * ms, replicaLag: 1 * sec},
	}},
	{"a stock gateway restarts with new attributes", 80035, []trouble{
		slowStock{interval: 120 * sec},
		fastExports{interval: 2 * sec},
		restarts{136547 * ms, 263358 * ms, 350397 * ms, 132469 * ms},
		rolloutAndRollback{at: 318495 * ms},
		spool{node: 0, at: 371319 * ms, lasting: 60 * sec},
		managerRestart{at: 139 * sec, lasting: 40 * sec},
		newAttributes{at: 192708 * ms},
		stockAhead{by: 86400 * sec},
		refusedStock{at: 159 * sec, lasting: 10 * sec},
		fullDisk{at: 335500 * ms, lasting: 150 * sec},
		timing{midnight: 210 * sec, stockPhase: 3607 * ms, replicaLag: 1 * sec},
	}},
	{"a stream begins in a spool whose clock is then set back", 80297, []trouble{
		slowStock{interval: 30 * sec},
		fastExports{interval: 2 * sec},
		spool{node: 0, at: 338484 * ms, lasting: 10 * sec},
		managerRestart{at: 149 * sec, lasting: 30 * sec},
		collectorPool{},
		wrongClock{node: 0, behind: -3600 * sec, setRight: 350550 * ms},
		longPast{past: unknownStarts},
		slowManager{response: 500 * ms},
		backlog{at: 139 * sec, growing: 100 * sec},
		fullDisk{at: 345500 * ms, lasting: 130 * sec},
		timing{midnight: 140 * sec, stockPhase: 496 * ms, replicaLag: 1 * sec},
	}},
	{"the start of the outage arrives during a rollback", 100148, []trouble{
		rolloutAndRollback{at: 418204 * ms},
		refusingManager{at: 343306 * ms, lasting: 50 * sec},
		fullDisk{at: 355500 * ms, lasting: 150 * sec},
		timing{midnight: 380 * sec, stockPhase: 1647 * ms, replicaLag: 20 * ms},
	}},
	{"the final export of a worker overtakes the end of a step", 110080, []trouble{
		restarts{300288 * ms, 180787 * ms, 157361 * ms, 371581 * ms},
		rolloutAndRollback{at: 409422 * ms},
		spool{node: 2, at: 165431 * ms, lasting: 100 * sec},
		noRetention{},
		splitExports{},
		newAttributes{at: 229412 * ms},
		slowManager{response: 1 * sec},
		backlog{at: 159 * sec, growing: 110 * sec},
		refusingManager{at: 182661 * ms, lasting: 50 * sec},
		timing{midnight: 230 * sec, stockPhase: 2470 * ms, replicaLag: 1 * sec},
	}},
	{"the outage happens on a full disk", 1, []trouble{fullDisk{at: 325500 * ms, lasting: 150 * sec}}},
}

// spares keeps the outage from some nodes.
type spares []int

func (nodes spares) addTo(s *scenario) { s.spared = nodes }

type shortOutage struct{ lasting time.Duration }

func (t shortOutage) addTo(s *scenario) { s.recoversEarly = outageUntil - outageFrom - t.lasting }

// toldAs wants an incident to have some words.
type toldAs string

func (words toldAs) addTo(s *scenario) { s.told = string(words) }

// TestRegressions plays scenarios whose counts once differed from the log.
func TestRegressions(t *testing.T) {
	for _, r := range regressions {
		t.Run(r.name, newScenario(r.seed, r.troubles...).test)
	}
}
