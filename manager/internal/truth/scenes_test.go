package truth

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A scene is something that happens to a small team. A new kind also needs a row in scenes.
type scene interface{ addTo(*team) }

const minute = time.Minute

// scenes has a row for each kind of scene, which draws its figures.
var scenes = []func(dice) scene{
	func(dice) scene { return calm{} },
	func(d dice) scene { return outage{d.backend(), d.between(40*sec, 7*minute), 1, []response{refused}} },
	func(d dice) scene {
		return outage{d.backend(), d.between(minute, 7*minute), 1, []response{unavailable, refused, pick(d.Rand, unavailable, refused)}}
	},
	func(d dice) scene {
		return outage{"cart", d.between(3*minute, 12*minute), 0.35, []response{unavailable}}
	},
	func(d dice) scene {
		return outage{"payments", d.between(8*minute, 14*minute), 1, []response{unavailable}}
	},
	func(d dice) scene {
		return outage{"cart", d.between(3*minute, 8*minute), 1, []response{pick(d.Rand, wrongPath, notFound, lockedOut)}}
	},
	func(d dice) scene { return returningOutage{d.between(minute, 4*minute), d.between(3*minute, 8*minute)} },
	func(d dice) scene {
		return clientsLeave{d.between(3*minute, 6*minute), pick(d.Rand, wrongPath, refused)}
	},
	func(d dice) scene { return crashLoop{pick(d.Rand, 40*sec, 50*sec, 150*sec), d.between(2*sec, 15*sec)} },
	func(d dice) scene { return quickDeploys{d.between(45*sec, 3*minute)} },
	func(d dice) scene { return replicasLeave{d.between(5*minute, 8*minute), d.between(3*minute, 5*minute)} },
	func(d dice) scene { return diskFills{d.between(2*minute, 4*minute)} },
}

// drawTeam returns the scene whose turn it is, and a team to which it happens.
func drawTeam(seed uint64) (teamSetup, scene) {
	d := dice{rand.New(rand.NewPCG(seed, 1))}
	setup := teamSetup{
		replicas: pick(d.Rand, 1, 2),
		period:   pick(d.Rand, 10*sec, 30*sec),
		rate:     pick(d.Rand, 0.2, 0.7, 3, 10),
		usual:    pick(d.Rand, no4xx, passedOn, turnedInto500),
		warmUp:   d.between(12*minute, 20*minute),
	}
	if d.IntN(3) == 0 {
		setup.restart = d.between(sec, 15*minute)
		setup.downtime = d.between(5*sec, 40*sec)
	}
	return setup, scenes[seed%uint64(len(scenes))](d)
}

// between returns whole seconds.
func (d dice) between(least, most time.Duration) time.Duration {
	return least + time.Duration(d.Int64N(int64(most-least))).Truncate(sec)
}

func (d dice) backend() binnacle.BackendID { return pick(d.Rand, products, getCart).backend }

type calm struct{}

func (calm) addTo(w *team) { w.lasting = 10 * minute }

type outage struct {
	backend   binnacle.BackendID
	lasting   time.Duration
	share     float64
	responses []response
}

func (s outage) addTo(w *team) {
	w.faults = append(w.faults, newFault(0, s.lasting, s.backend, s.share, s.responses))
	w.lasting = s.lasting
}

type returningOutage struct{ lasting, pause time.Duration }

func (s returningOutage) addTo(w *team) {
	for _, from := range []time.Duration{0, s.lasting + s.pause} {
		w.faults = append(w.faults, newFault(from, from+s.lasting, "cart", 1, []response{refused}))
	}
	w.lasting = 2*s.lasting + s.pause
}

// clientsLeave breaks some endpoints for good, until their clients give up.
type clientsLeave struct {
	after    time.Duration
	response response
}

func (s clientsLeave) addTo(w *team) {
	w.faults = append(w.faults, newFault(0, s.after, "cart", 1, []response{s.response}))
	w.leaves = s.after
	w.lasting = max(s.after, w.restart) + 5*minute // A restart makes the manager wait anew for a request.
}

// crashLoop kills all replicas at once, again and again.
type crashLoop struct{ life, pause time.Duration }

func (s crashLoop) addTo(w *team) {
	const kills = 7

	for n := range kills {
		at := time.Duration(n) * (s.life + s.pause)
		for i := range w.replicas {
			w.at(at, func() { w.killReplica(i) })
			w.at(at+s.pause, func() { w.startReplica(i) })
		}
		w.lasting = at + s.pause
	}
}

// quickDeploys replaces all replicas by new versions.
type quickDeploys struct{ apart time.Duration }

func (s quickDeploys) addTo(w *team) {
	const deploys = 5

	for n := range deploys {
		w.lasting = time.Duration(n) * s.apart
		for i := range w.replicas {
			w.at(w.lasting+time.Duration(i)*5*sec, func() { w.replace(i, strconv.Itoa(n+2)) })
		}
	}
}

// replace starts another process at a new address, as Kubernetes does.
func (w *team) replace(replica int, version string) {
	g := w.gateways[replica]
	w.killReplica(replica)
	g.version = version
	for range w.replicas {
		g.link.origin.Peer = g.link.origin.Peer.Next()
	}
	w.startReplica(replica)
}

// replicasLeave deploys, scales down to one replica, and loses that for some time.
type replicasLeave struct{ alone, down time.Duration }

func (s replicasLeave) addTo(w *team) {
	for i := range w.replicas {
		w.at(-8*minute+time.Duration(i)*5*sec, func() { w.replace(i, "2") })
	}
	if w.replicas > 1 {
		w.at(0, func() { w.killReplica(1) })
	}
	w.at(s.alone, func() {
		if c, ok := w.status(); ok && w.usual != turnedInto500 {
			headline := c.Health.Sentence(time.Time.String)
			if !strings.HasSuffix(headline, "Nothing needs attention.") {
				w.t.Errorf("beside a replica that reports: got the headline %q; want a calm one", headline)
			}
		}
		w.killReplica(0)
	})
	w.at(s.alone+s.down, func() {
		if c, ok := w.status(); ok && c.Unmanaged > w.replicas {
			w.t.Errorf("during the outage: got %d gateways; want at most %d, without the replaced ones", c.Unmanaged, w.replicas)
		}
		w.startReplica(0)
	})
	w.lasting = s.alone + s.down
}

// status returns what `binnacle status` reads. It reports false unless the manager has had time to hear all
// gateways, and they are all of one environment.
func (w *team) status() (api.Cluster, bool) {
	now := time.Since(w.begin)
	isRestarting := w.restart != 0 && now >= w.restart && now < w.restart+w.downtime+w.period+step
	if isRestarting || w.environment != "" {
		return api.Cluster{}, false
	}
	return get[api.Cluster](w.manager, "/v1/cluster"), true
}

// diskFills leaves room only for counts, then for nothing, and then frees the disk.
type diskFills struct{ each time.Duration }

func (s diskFills) addTo(w *team) {
	w.at(0, func() { w.manager.freeBytes.Store(lowDisk) })
	w.at(s.each, func() { w.manager.freeBytes.Store(0) })
	w.at(2*s.each, func() {
		w.manager.freeBytes.Store(diskSize)
		w.diskLow = period{w.begin, time.Now()}
		w.diskFull = period{w.begin.Add(s.each), time.Now()}
	})
	w.lasting = 2 * s.each
}
