package scheduler

import (
	"cmp"
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// defaultPerReplica and defaultIdle are the defaults of protocol.Service.
	defaultPerReplica = 4
	defaultIdle       = time.Minute
	// scaleUpAfter is how long a higher need must last. A shorter burst would be over before a replica is ready.
	scaleUpAfter = 2 * time.Second
	// DemandEvery is how often a balancer with open requests reports them, and demandTTL how long that counts.
	DemandEvery = 500 * time.Millisecond
	demandTTL   = 6 * DemandEvery
	// maxBalancers bounds the reports that count for one service, and MaxDemand the requests in each.
	maxBalancers = 1024
	MaxDemand    = 1 << 20
)

// Balancer identifies a source of requests. A node may have several.
type Balancer struct {
	Node peer.ID
	ID   uint64
}

type demandReport struct {
	open  int
	until time.Time
}

// scaler derives the wanted number of replicas from the open requests of all balancers. The need is one replica
// for every perReplica requests, rounded up.
//
//   - The first replica is wanted as soon as it is needed.
//   - A further one is wanted once it has been needed for scaleUpAfter without a break.
//   - A replica is given up once it has not been needed for idle.
//
// Invariant: level is from min to max.
type scaler struct {
	min, max   int
	perReplica int
	idle       time.Duration

	reports map[Balancer]demandReport
	level   int
	// Both have an entry for each replica. The first is zero while that replica is not needed.
	neededSince, lastNeeded []time.Time
}

func newScaler(spec protocol.Service) scaler {
	return scaler{
		min: spec.Min, max: spec.Max, level: spec.Min,
		perReplica: min(cmp.Or(spec.PerReplica, defaultPerReplica), MaxDemand), idle: cmp.Or(spec.Idle, defaultIdle),
		reports:     map[Balancer]demandReport{},
		neededSince: make([]time.Time, spec.Max), lastNeeded: make([]time.Time, spec.Max),
	}
}

// Demand records the open requests of a service's balancer, up to MaxDemand.
func (s *Steward) Demand(now time.Time, from Balancer, open int) {
	if s.service != nil {
		s.service.scaler.report(now, from, open)
	}
}

func (sc *scaler) report(now time.Time, from Balancer, open int) {
	sc.expire(now)
	if open == 0 { // idle balancers must not crowd out the others
		delete(sc.reports, from)
		return
	}
	if _, known := sc.reports[from]; known || len(sc.reports) < maxBalancers {
		sc.reports[from] = demandReport{open, now.Add(demandTTL)}
	}
}

func (sc *scaler) expire(now time.Time) {
	maps.DeleteFunc(sc.reports, func(_ Balancer, r demandReport) bool { return !r.until.After(now) })
}

// need returns the number of replicas for the open requests.
func (sc *scaler) need(now time.Time) int {
	sc.expire(now)
	open := 0
	for _, r := range sc.reports {
		open += r.open
	}
	return min(ceilDiv(open, sc.perReplica), sc.max)
}

// raise wants at least n replicas at once, as if they had just been needed.
func (sc *scaler) raise(now time.Time, n int) {
	n = min(n, sc.max)
	sc.level = max(sc.level, n)
	for i := range n {
		sc.lastNeeded[i] = now
	}
}

// keepLast delays the return to zero replicas.
func (sc *scaler) keepLast(now time.Time) { sc.lastNeeded[0] = now }

// update applies the rules.
func (sc *scaler) update(now time.Time) {
	need := sc.need(now)
	clear(sc.neededSince[need:])
	for i := range need {
		sc.neededSince[i] = cmp.Or(sc.neededSince[i], now)
		sc.lastNeeded[i] = now
		if i == 0 || now.Sub(sc.neededSince[i]) >= scaleUpAfter {
			sc.level = max(sc.level, i+1)
		}
	}
	for sc.level > sc.min && now.Sub(sc.lastNeeded[sc.level-1]) >= sc.idle {
		sc.level--
	}
}
