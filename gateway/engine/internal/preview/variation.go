package preview

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Two calls of a backend seldom return the same: ids are random, fields are optional and lists run
// empty. So a difference from the recording is tried in rounds. In each, both configurations get
// the request again, in random order. If the candidate is not the cause, it is as likely that only
// the running configuration shows the difference as that only the candidate does.

const (
	// steadyWins confirm a difference that no round has contradicted. Chance wins at most one
	// round in four, so it gets that far once in 65,536 times.
	steadyWins = 8
	// leadingWins confirm any other, with lossWeight wins for each loss. This is a sequential sign
	// test, which chance passes less than once in 30,000 times.
	leadingWins, lossWeight = 16, 4
	// A difference is no longer tried after maxLosses, or after maxTies without a win.
	maxLosses, maxTies = 3, 10
	// maxScores bounds the memory. Forgotten differences are tried again.
	maxScores = 10_000
)

// score counts the rounds of one difference of one endpoint, over all samples. A round is won if
// only the candidate shows the difference, and lost if only the running configuration does.
type score struct{ wins, losses, ties int }

func (s score) steady() bool { return s.losses+s.ties == 0 }

func (s score) confirmed() bool {
	return s.steady() && s.wins >= steadyWins || s.wins-lossWeight*s.losses >= leadingWins
}

func (s score) settled() bool {
	return s.confirmed() || s.losses >= maxLosses || s.wins == 0 && s.ties >= maxTies
}

// holds also accepts a steady difference whose rounds took too long to finish.
func (s score) holds() bool { return s.confirmed() || s.steady() && s.wins > 0 }

type scoreKey struct {
	endpoint string
	live     bool
	difference
}

// scoreboard is safe for concurrent use.
type scoreboard struct {
	mu     sync.Mutex // guards scores
	scores map[scoreKey]score
}

// filter returns the differences whose scores are kept. The difference of k is not used.
func (b *scoreboard) filter(k scoreKey, differences []difference, keep func(score) bool) []difference {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(differences), func(d difference) bool {
		k.difference = d
		return !keep(b.scores[k])
	})
}

// add counts a round for the open differences, and returns those that it has won.
func (b *scoreboard) add(k scoreKey, open, ofRunning, ofCandidate []difference) (won []difference) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.scores == nil || len(b.scores) > maxScores {
		b.scores = map[scoreKey]score{}
	}
	for _, k.difference = range open {
		s := b.scores[k]
		switch was, is := slices.Contains(ofRunning, k.difference), slices.Contains(ofCandidate, k.difference); {
		case s.settled():
		case was == is:
			s.ties++
		case is:
			s.wins, won = s.wins+1, append(won, k.difference)
		default:
			s.losses++
		}
		b.scores[k] = s
	}
	return won
}

// withoutVariation returns those differences between the responses of control and candidate that
// the candidate causes. It plays rounds while they are won, for at most half of the preview's time.
func (c *Comparer) withoutVariation(ctx context.Context, control, candidate *replay, differences []difference) []difference {
	s, began := control.sample, time.Now()
	k := scoreKey{endpoint: s.Endpoint, live: candidate.sentCalls()}
	replaced := slices.DeleteFunc(slices.Clone(s.Calls), func(c *call) bool { return slices.Contains(candidate.used, c) })
	var ofRunning, ofCandidate []difference
	sides := []func(){
		func() {
			r := &replay{sample: s, control: true}
			if k.live {
				r = &replay{sample: s, noise: control.noise, live: c.live, resend: replaced}
			}
			ofRunning = diffResponses(control, r.run(ctx, c.Running), c.Names)
		},
		func() { ofCandidate = diffResponses(control, c.repeat(ctx, candidate), c.Names) },
	}
	isOpen := func(s score) bool { return !s.settled() }
	for won := differences; len(c.scores.filter(k, won, isOpen)) > 0; {
		first := rand.IntN(len(sides))
		if !c.paced(ctx, s, func() { sides[first](); sides[1-first]() }) || k.live && c.live.hasEffects(s.Endpoint) {
			return nil
		}
		won = c.scores.add(k, differences, ofRunning, ofCandidate)
		if time.Since(began) > c.Duration/2 {
			break
		}
	}
	return c.scores.filter(k, differences, score.holds)
}

// repeat runs the candidate again as in the replay before. Among balanced hosts, it can take
// several tries to reach a new one again.
func (c *Comparer) repeat(ctx context.Context, before *replay) (r *replay) {
	for range maxCalls {
		r = (&replay{sample: before.sample, noise: before.noise, live: before.live}).run(ctx, c.Candidate)
		if r.sentCalls() == before.sentCalls() {
			break
		}
	}
	return r
}
