//go:build slow

package score

import (
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
)

var (
	seedsFlag   = flag.String("score.seeds", "", "a seed or a range, such as 1-4; without it, a short run checks a floor")
	sizesFlag   = flag.String("score.sizes", "small,wide", "the fleets: small, wide, office or thin; the last two have only healthy days")
	staggerFlag = flag.Bool("score.staggered", false, "let the nodes report at different moments, as other gateways do")
	faultsFlag  = flag.Int("score.incidents", 40, "the incidents of each seed; a lower number replays the first ones")
	daysFlag    = flag.Float64("score.days", 0.25, "the healthy days of each seed")
	familyFlag  = flag.String("score.family", "", "a regular expression that chooses families of incidents")
	viaFlag     = flag.String("score.via", viaDirect, "real (workers' instruments, OTLP, the store and activity), direct (much faster), or stock (direct, with what a stock KrakenD sends)")
	verboseFlag = flag.Bool("score.v", false, "print a line for each missed, wrong, split, late, lingering and false incident")

	sizes = map[string]fleet.Size{"small": fleet.Small, "wide": fleet.Wide, "office": fleet.Office, "thin": fleet.Thin}
	// beyondStock matches the families whose cause is not in the telemetry of a stock KrakenD.
	beyondStock = regexp.MustCompile(`^(consumer|user-agent|empty)-`)
)

// run says what to play. Each seed has a world with faults and a healthy one.
type run struct {
	size        fleet.Size
	via         string
	first, last uint64
	faults      int
	families    []family
	healthy     time.Duration
}

func (o run) play(t *testing.T) *result {
	r := &result{}
	if o.size.Office {
		o.faults = 0
	}
	for seed := o.first; seed <= o.last; seed++ {
		for _, w := range []*world{newWorld(seed, o.size, o.faults, o.families, 0), newWorld(seed, o.size, 0, nil, o.healthy)} {
			if o.via != viaReal && o.size != fleet.Wide { // that would take gigabytes
				w.history = new(tallytest.Store)
			}
			w.stock, w.staggered = o.via == viaStock, *staggerFlag || o.via == viaStock
			if w.length > 0 {
				r.grade(w, watch(t, w, o.via))
			}
		}
	}
	return r
}

func TestScore(t *testing.T) {
	if *seedsFlag == "" {
		checkFloor(t)
		return
	}
	o := run{via: *viaFlag, faults: *faultsFlag, healthy: time.Duration(*daysFlag * float64(24*time.Hour))}
	n, _ := fmt.Sscanf(*seedsFlag, "%d-%d", &o.first, &o.last)
	chosen, err := regexp.Compile(*familyFlag)
	if err != nil {
		t.Fatalf("-score.family: %v", err)
	}
	o.last, o.families = max(o.first, o.last), slices.DeleteFunc(slices.Clone(families), func(f family) bool {
		return !chosen.MatchString(f.name) || o.via == viaStock && beyondStock.MatchString(f.name)
	})
	if n == 0 || len(o.families) == 0 || !slices.Contains([]string{viaReal, viaDirect, viaStock}, o.via) {
		t.Fatalf("got seeds %q, %d families and via %q; want seeds such as 1-4, a family, and real, direct or stock", *seedsFlag, len(o.families), o.via)
	}
	for name := range strings.SplitSeq(*sizesFlag, ",") {
		if o.size = sizes[name]; o.size.Nodes == 0 {
			t.Fatalf("-score.sizes: got %q; want small, wide, office or thin", name)
		}
		fmt.Printf("\nThe %s fleet, seeds %s, %s\n\n", name, *seedsFlag, o.via)
		o.play(t).print(os.Stdout, *verboseFlag)
	}
}

// checkFloor fails if the score of a few seeds has fallen.
func checkFloor(t *testing.T) {
	for name, c := range map[string]struct {
		run
		good float64
	}{
		"small":      {run{fleet.Small, viaDirect, 1, 1, 40, families, 2 * time.Hour}, 0.9},
		"small-real": {run{fleet.Small, viaReal, 4, 4, 4, families, 0}, 0.75},
	} {
		t.Run(name, func(t *testing.T) {
			r := c.play(t)
			counted := filter(r.verdicts, counts)
			if n := len(filter(counted, good)); float64(n) < c.good*float64(len(counted)) || r.falseCritical+r.falseWarnings > 0 {
				t.Errorf("got %d of %d incidents right and %d false; want %.0f %% and none", n, len(counted), r.falseCritical+r.falseWarnings, 100*c.good)
				r.print(t.Output(), true)
			}
		})
	}
}

func counts(v verdict) bool    { return v.counts }
func named(v verdict) bool     { return v.named }
func good(v verdict) bool      { return v.right && v.one }
func nearFloor(v verdict) bool { return v.harmed <= 2*floor }

func filter(list []verdict, keep func(verdict) bool) []verdict {
	return slices.DeleteFunc(slices.Clone(list), func(v verdict) bool { return !keep(v) })
}

func share(list []verdict, is func(verdict) bool) string {
	if len(list) == 0 {
		return "-"
	}
	n := len(filter(list, is))
	return fmt.Sprintf("%.1f %% (%d of %d)", 100*float64(n)/float64(len(list)), n, len(list))
}

// times describes how soon the abrupt faults that harm a request a second were named.
func times(list []verdict) string {
	var after []time.Duration
	for _, v := range filter(list, func(v verdict) bool { return v.timed }) {
		after = append(after, v.after)
	}
	slices.Sort(after)
	if after == nil {
		return "-"
	}
	within := func(percent int) string {
		if d := after[(len(after)*percent+99)/100-1]; d != never {
			return fmt.Sprintf("%.0f s", d.Seconds())
		}
		return "never"
	}
	return fmt.Sprintf("median %s, nine in ten %s (of %d)", within(50), within(90), len(after))
}

func (r *result) print(to io.Writer, verbose bool) {
	out := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	defer out.Flush()
	line := func(format string, a ...any) { fmt.Fprintf(out, format+"\n", a...) }
	all, days := filter(r.verdicts, counts), r.healthy.Hours()/24
	line("\tscore\ttarget")
	line("named, with the right cause, as one incident\t%s\t95 %%", share(all, good))
	line("time to name an abrupt one that harms a request a second\t%s\t20 s, 40 s", times(all))
	if days > 0 {
		line("false critical incidents in a healthy week\t%.1f (%d in %.2f days)\t0", 7*float64(r.falseCritical)/days, r.falseCritical, days)
		line("false warnings in a healthy day\t%.2f (%d)\tat most 1", float64(r.falseWarnings)/days, r.falseWarnings)
		line("time in which a healthy fleet's first screen is calm\t%.2f %%\t99 %%", 100-100*r.restless.Seconds()/r.healthy.Seconds())
	}
	line("right and one, of those that harm 20 to 40 requests\t%s\t", share(filter(all, nearFloor), good))
	line("right and one, of those that harm more\t%s\t", share(filter(all, func(v verdict) bool { return !nearFloor(v) }), good))
	line("named, of the smaller ones that do not count\t%s\t", share(filter(r.verdicts, func(v verdict) bool { return !v.counts }), named))
	line("still open five minutes after their end\t%s\t", share(all, func(v verdict) bool { return v.lingers }))
	line("false incidents beside the true ones\t%d in %.2f days\t", r.beside, r.faulty.Hours()/24)
	line("\nfamily\tcount\tnamed\tright\tone\tcritical\tright and one\tnear the floor\ttime")
	for _, f := range families {
		if of := filter(all, func(v verdict) bool { return v.family == f.name }); len(of) > 0 {
			n := func(is func(verdict) bool) int { return len(filter(of, is)) }
			line("%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s\t%s", f.name, len(of), n(named), n(func(v verdict) bool { return v.right }), n(func(v verdict) bool { return v.one }),
				n(func(v verdict) bool { return v.critical }), share(of, good), share(filter(of, nearFloor), good), times(of))
		}
	}
	if verbose {
		line("\n%s", strings.Join(r.notes, "\n"))
	}
}
