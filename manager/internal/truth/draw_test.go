package truth

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"
)

// table has a row for each kind of trouble, which draws its times.
var table = []func(dice) trouble{
	func(d dice) trouble { return slowStock{pick(d.Rand, 15*sec, 30*sec, 45*sec, 60*sec, 120*sec)} },
	func(d dice) trouble { return fastExports{pick(d.Rand, 2*sec, 5*sec)} },
	func(d dice) trouble { return restarts{d.moment(), d.moment(), d.moment(), d.moment()} },
	func(d dice) trouble { return rolloutAndRollback{d.moment()} },
	func(d dice) trouble { return spool{d.IntN(nodeCount), d.moment(), d.steps(12)} },
	func(d dice) trouble { return managerRestart{d.beforeOutage(), d.steps(6)} },
	func(dice) trouble { return noRetention{} },
	func(dice) trouble { return collectorPool{} },
	func(dice) trouble { return splitExports{} },
	func(dice) trouble { return replica{} },
	func(dice) trouble { return bothConventions{} },
	func(d dice) trouble { return newAttributes{d.moment()} },
	func(d dice) trouble {
		return wrongClock{d.IntN(nodeCount), pick(d.Rand, 50*sec, 120*sec, -60*sec, -time.Hour, 20*time.Hour), d.moment()}
	},
	func(d dice) trouble { return stockAhead{pick(d.Rand, 10*time.Minute, 24*time.Hour)} },
	func(d dice) trouble { return longPast{pick(d.Rand, beganLongAgo, unknownStarts)} },
	func(dice) trouble { return seriesLimit{} },
	func(d dice) trouble { return refusedStock{d.beforeOutage(), d.steps(6)} },
	func(d dice) trouble { return slowManager{pick(d.Rand, 500*ms, sec, 2*sec)} },
	func(d dice) trouble { return backlog{d.beforeOutage(), 6*step + d.steps(6)} },
	func(d dice) trouble { return refusingManager{d.moment(), d.steps(12)} },
	func(d dice) trouble {
		return fullDisk{5*time.Minute + d.steps(5) + 5500*ms, 2*time.Minute + d.steps(6)}
	},
}

// drawTroubles returns the row whose turn it is, and each other row for one seed in four.
func drawTroubles(seed uint64) (all []trouble) {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	for i, draw := range table {
		hasItsTurn := seed%uint64(len(table)) == uint64(i)
		if hasItsTurn || d.IntN(4) == 0 {
			all = append(all, draw(d))
		}
	}
	return append(all, timing{2*time.Minute + d.steps(30), d.moment() % step, pick(d.Rand, 20*ms, sec)})
}

type dice struct{ *rand.Rand }

// moment returns a time that leaves two minutes of traffic on either side. It lies between two whole
// seconds, so that no export can be taken for one that closes a step.
func (d dice) moment() time.Duration {
	const margin = 2 * time.Minute
	second := time.Duration(d.Int64N(int64(length - 2*margin))).Truncate(time.Second)
	return margin + second + time.Duration(200+d.IntN(600))*ms
}

// beforeOutage returns a time that lies over two minutes before the outage.
func (d dice) beforeOutage() time.Duration { return 2*time.Minute + d.steps(6) + 9*sec }

// steps returns the length of 1 to n steps.
func (d dice) steps(n int) time.Duration { return time.Duration(1+d.IntN(n)) * step }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

var nanoseconds = regexp.MustCompile(`\d+000000\b`)

// literalOf returns troubles or a scene as they would stand in a regression.
func literalOf(all any) string {
	text := strings.ReplaceAll(fmt.Sprintf("%#v", all), "truth.", "")
	return nanoseconds.ReplaceAllStringFunc(text, func(number string) string {
		if seconds, isWhole := strings.CutSuffix(number, "000000000"); isWhole {
			return seconds + "*sec"
		}
		return strings.TrimSuffix(number, "000000") + "*ms"
	})
}
