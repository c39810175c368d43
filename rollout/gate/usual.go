package gate

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// The hours before a rollout say more about the error rate during a bake than the
// control's few requests can. They are split into windows as long as a bake. Each
// window's rate is a draw from the fleet's behavior, whether steady, drifting or
// bursty. The bake is another draw, unless its timing depends on the errors.
//
// The rates of short windows also vary by chance. The method of moments estimates
// how much of the variation is real (the beta-binomial correlation), and each window
// is shrunk toward the mean accordingly. A mixture of the shrunk windows keeps the
// shape of bursts, which one beta distribution would lose.
//
// Source: Williams, "Extra-binomial variation in logistic linear models" (1982), for
// the moments; Efron, Morris (1973) on drawing in; Laird, "Nonparametric maximum
// likelihood estimation of a mixing distribution" (1978), for mixtures of posteriors.

const (
	// HistoryFor is how far the history reaches back. SpellFor is the length of its
	// windows, which is that of a default bake.
	HistoryFor = 6 * time.Hour
	SpellFor   = 2 * time.Minute
	// minWindows and minHistoryRequests are the minimum history: an hour of windows, and ten
	// times the requests of the first milestone.
	minWindows         = 30
	minHistoryRequests = 5000
	// usualQuantile is the quantile up to which an error rate counts as usual. Alpha
	// holds at each such rate.
	usualQuantile = 0.9
	// recentWindows is how many windows count as recent. Their rates may have risen,
	// so their upper bounds at upperUsualZ count as usual too. A rise beyond
	// departedZ invalidates the history.
	recentWindows = 5
	upperUsualZ   = 1.28
	departedZ     = 2.33
)

// History is what a group served in the hours before a rollout. It is read once and
// stored.
type History struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Query string    `json:"query"`
	// Spells holds the windows that had requests, oldest first. Each is SpellFor
	// long.
	Spells []Counts `json:"spells,omitempty"`
}

// Sum adds up all windows. h may be nil.
func (h *History) Sum() Counts {
	var all Counts
	if h != nil {
		for _, s := range h.Spells {
			all.Requests, all.Bad = all.Requests+s.Requests, all.Bad+s.Bad
		}
	}
	return all
}

// Enough reports whether the history is long enough to use.
func (h *History) Enough() bool {
	return h != nil && len(h.Spells) >= minWindows && h.Sum().Requests >= minHistoryRequests
}

// shortfall explains why the history is too short.
func (h *History) shortfall() string {
	return fmt.Sprintf("too little history: the previous revision served %.0f requests in %d two-minute windows (%d requests in %d windows are needed), so only requests during the bake are used",
		h.Sum().Requests, len(h.Spells), minHistoryRequests, minWindows)
}

// worst returns the highest error rate of any window.
func (h *History) worst() float64 {
	most := 0.0
	for _, s := range h.Spells {
		most = max(most, s.Share())
	}
	return most
}

// effectiveSize returns the history's effective sample size for predicting the next window.
// It falls as the windows vary more, and never exceeds the real number of requests.
func (h *History) effectiveSize() float64 {
	all := h.Sum()
	mean := all.Share()
	if mean <= 0 || mean >= 1 {
		return all.Requests
	}
	scatter, squares := 0.0, 0.0
	for _, s := range h.Spells {
		scatter += math.Pow(s.Bad-mean*s.Requests, 2) / (s.Requests * mean * (1 - mean))
		squares += s.Requests * s.Requests
	}
	free := float64(len(h.Spells) - 1)
	correlation := max(0, (scatter-free)/(all.Requests-squares/all.Requests-free))
	return 1 / (min(1, correlation) + 1/all.Requests)
}

// prior is the prior knowledge of the error rate: the history, and the minutes just
// before the rollout.
type prior struct {
	history *History
	recent  Counts
}

// shrink shrinks a sample toward the history's mean. The history weighs much in a
// steady fleet, and little in one that drifts.
func (k *prior) shrink(c Counts) Counts {
	all, size := k.history.Sum(), k.history.effectiveSize()
	return Counts{size + c.Requests, all.Share()*size + c.Bad}
}

// newest returns the windows just before the rollout.
func (h *History) newest() []Counts { return h.Spells[max(0, len(h.Spells)-recentWindows):] }

// share returns the expected error rate: the median of the recent windows, which
// ignores a burst.
func (k *prior) share() float64 {
	var shares []float64
	for _, s := range k.history.newest() {
		shares = append(shares, k.shrink(s).Share())
	}
	slices.Sort(shares)
	return shares[len(shares)/2]
}

// departed reports whether the minutes just before the rollout had significantly
// more errors than the history.
func (k *prior) departed() bool {
	all, size := k.history.Sum(), k.history.effectiveSize()
	lower, _ := wilson(k.recent, departedZ)
	_, upper := wilson(Counts{size, all.Share() * size}, departedZ)
	return lower > upper
}

// distribution returns the probability of each error rate on the grid, and the highest
// usual rate. The grid must be uniform in arcsin(sqrt(q)).
func (k *prior) distribution(shares []float64) (weights []float64, high float64) {
	all, size := k.history.Sum(), k.history.effectiveSize()
	mean := all.Share()
	// Keep each component at least as wide as the grid's spacing, which is
	// conservative.
	narrowest := math.Inf(1)
	if n := len(shares); n > 1 {
		step := math.Asin(math.Sqrt(shares[1])) - math.Asin(math.Sqrt(shares[0]))
		narrowest = 1 / (2 * step * step)
	}
	weights = make([]float64, len(shares))
	logs, logs1 := make([]float64, len(shares)), make([]float64, len(shares))
	for i, q := range shares {
		logs[i], logs1[i] = math.Log(q), math.Log1p(-q)
	}
	one := make([]float64, len(shares))
	for _, s := range k.history.Spells {
		a, b := mean*size+s.Bad, (1-mean)*size+max(0, s.Requests-s.Bad)
		if f := narrowest / (a + b); f < 1 {
			a, b = a*f, b*f
		}
		// The beta posterior under Jeffreys' prior, as a density over
		// arcsin(sqrt(q)).
		top := math.Inf(-1)
		for i := range one {
			one[i] = a*logs[i] + b*logs1[i]
			top = max(top, one[i])
		}
		total := 0.0
		for i := range one {
			one[i] = math.Exp(one[i] - top)
			total += one[i]
		}
		for i := range one {
			weights[i] += one[i] / total / float64(len(k.history.Spells))
		}
	}
	below := 0.0
	for i, w := range weights {
		if below += w; below >= usualQuantile {
			high = shares[i]
			break
		}
	}
	for _, s := range k.history.newest() {
		_, upper := wilson(k.shrink(s), upperUsualZ)
		high = max(high, upper)
	}
	return weights, high
}

// Evidence summarizes the history for a verdict. recent is the traffic just before
// the rollout.
func (h *History) Evidence(recent Counts) *api.History {
	if h == nil {
		return nil
	}
	k := &prior{h, recent}
	e := &api.History{From: h.From, To: h.To, Query: h.Query, Spells: len(h.Spells), SpellSeconds: SpellFor.Seconds(),
		Sum: api.Sample(h.Sum()), Worst: h.worst(), Used: h.Enough() && !k.departed()}
	switch {
	case e.Used:
	case !h.Enough():
		e.Note = h.shortfall()
	default:
		e.Note = fmt.Sprintf("the error rate was unusually high (%s) in the ten minutes before the rollout, so only requests during the bake are used", percent(recent))
	}
	return e
}
