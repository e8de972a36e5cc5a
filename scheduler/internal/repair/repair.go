// Package repair decides which missing copies a node restores, and which of its own it may drop.
//
// [Repair] is a pure machine, as in package scheduler. It is not safe for concurrent use.
package repair

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// safeCopies is the number of copies at which an item survives the loss of any one node.
const safeCopies = 2

// RepairConfig configures a Repair. Zero durations select the defaults.
type RepairConfig struct {
	Self peer.ID
	// Grace is how long a node may be absent before its copies are replaced. A machine that
	// restarts, even for an update, still has them. The default is ten minutes.
	Grace time.Duration
	// Retry is the delay after a failed repair, which doubles up to MaxRetry. The defaults are ten
	// seconds and a minute.
	Retry, MaxRetry time.Duration
}

const (
	// memberDebounce delays the reaction to a membership change, because more changes may follow.
	memberDebounce = time.Second
	// A changed group is surveyed once it has been quiet for changeDebounce, but no later than
	// maxChangeDelay after the first change.
	changeDebounce = 3 * time.Second
	maxChangeDelay = time.Minute
	// A node that does not respond is asked silentTries times, silentPause apart, before its copies
	// are replaced. A busy node has not lost them, and copying would only make it busier.
	silentTries = 4
	silentPause = 3 * time.Second
)

// RepairGrace is the default of RepairConfig.Grace.
const RepairGrace = 10 * time.Minute

// RepairPriority separates urgent repairs from routine ones, so that they can run concurrently.
type RepairPriority int

// The priorities of repairs.
const (
	RepairLastCopy RepairPriority = iota // an item may have only one copy left
	RepairRoutine                        // counting, restoring all copies, rebalancing, auditing
)

// RepairGroup is a set of items that share a placement key, such as the pins of a bucket or the
// data of a job. Repair remembers groups, and the caller loads their items when they are surveyed.
type RepairGroup struct {
	Key string
	// Copies is a lower bound on the copies of each item at the time Since, or 0 if that is unknown.
	// It saves a survey until enough nodes have been lost.
	Copies int
	Since  time.Time
	// Want is the number of copies that the group's primary items should have. The coordinator
	// counts them as soon as there may be fewer. Zero means that there are no primary items.
	Want int
	// Ledger says that the first Want nodes in the key's rank order hold the group's ledger.
	Ledger bool
	// Growing says that items are added without notice, as in a running job.
	Growing bool
}

// Repair decides which copies to make. It compares the desired state, which is a number of copies
// for each item, with the holders that the last survey observed. Every node runs one, under these
// rules:
//
//   - Any holder duplicates the last copy of an item at once, unless one copy was requested.
//   - The first node in a group's rank order, its coordinator, restores all other missing copies,
//     after waiting out the grace period of absent nodes. For a piece of spread content, its first
//     holder does that, and a holder drops its copy once enough nodes before it have theirs.
//   - Items with the fewest copies go first.
//   - A draining node is not a member, so its copies do not count and it gets none.
//   - A target is capped by the number of members, and rises again when members join.
//   - A node that does not respond is asked again before its copies are replaced.
//   - An idle mesh does a bounded amount of work, whatever the number of items.
//   - Portable nodes have further rules, which portable.go states.
//
// The caller takes due groups from Next, finds the holders of their items, carries out the
// placements from Plan, and reports the resulting holders to Done. Repair is not safe for
// concurrent use.
type Repair struct {
	cfg     RepairConfig
	started time.Time

	members    []peer.ID             // the live storing nodes that are not draining
	boots      map[peer.ID]uint64    // of members
	capacities rendezvous.Capacities // of members
	leaving    int                   // the live nodes that are draining
	absent     map[peer.ID]time.Time // when former members disappeared, during their grace period
	lost       map[peer.ID]time.Time // when nodes last disappeared or restarted; the latest few

	holders      rendezvous.Portables
	coordinators rendezvous.Portables
	stationary   int              // the members that do not rank last as holders
	overdue      map[peer.ID]bool // the portable nodes in absent whose usual grace period is over
	recheckedAt  time.Time        // see recheckStationary
	givenUp      time.Time        // the latest departure of a portable node that is no longer awaited

	groups   map[string]*repairGroup
	queue    map[string]*repairGroup // the groups that need a survey
	reviewAt time.Time               // when to evaluate all groups again; zero for never
	audit    auditState
}

type repairGroup struct {
	RepairGroup
	observed []replicaSet
	assumed  bool // some items are covered only by Copies and Since
	// partial says that observed may lack items or copies, because another node has coordinated the
	// group during or after the last survey.
	partial bool
	// If some node did not answer the last survey, observed may lack its copies. The holders that earlier
	// surveys found are then in earlier, and unsure says that those surveys do not cover all items.
	earlier []peer.ID
	unsure  bool
	awaited []peer.ID // the nodes that were absent during the last survey and may hold copies
	// mayLackStationary says that items may be only on portable nodes, although a stationary one could hold them.
	mayLackStationary bool
	// missedReturn says that a portable node has returned during the survey, which therefore lacks its copies.
	missedReturn bool
	// coveredUntil is a lower bound on when the items that observed lacks were added, and may be zero.
	coveredUntil time.Time

	dueAt    time.Time // valid while the group is in the queue
	changed  time.Time // the first change since the last survey
	began    time.Time // when the last survey began
	priority RepairPriority
	fewest   int
	busy     bool      // between Next and Done
	stale    bool      // something changed during the last survey
	silent   int       // consecutive incomplete surveys
	failures int       // consecutive surveys that left work undone
	failing  time.Time // when the first of those ended
}

// NewRepair returns a Repair without members or groups.
func NewRepair(now time.Time, cfg RepairConfig) *Repair {
	cfg.Grace = cmp.Or(cfg.Grace, RepairGrace)
	cfg.Retry = cmp.Or(cfg.Retry, 10*time.Second)
	cfg.MaxRetry = cmp.Or(cfg.MaxRetry, time.Minute)
	return &Repair{
		cfg: cfg, started: now, audit: auditState{at: now.Add(auditEvery), began: now, lacking: map[string]time.Time{}},
		boots: map[peer.ID]uint64{}, absent: map[peer.ID]time.Time{}, lost: map[peer.ID]time.Time{}, overdue: map[peer.ID]bool{},
		groups: map[string]*repairGroup{}, queue: map[string]*repairGroup{},
	}
}

// review schedules an evaluation of all groups no later than at.
func (r *Repair) review(at time.Time) {
	if r.reviewAt.IsZero() || at.Before(r.reviewAt) {
		r.reviewAt = at
	}
}

// Track adds a group, or records that its items have changed. The caller must also call it when
// this node receives a copy of a job's data, which may later become the last one.
func (r *Repair) Track(now time.Time, desired RepairGroup) {
	g := r.groups[desired.Key]
	if g == nil {
		g = &repairGroup{coveredUntil: desired.Since}
		r.groups[desired.Key] = g
	}
	mayPredateStart := desired.Growing || desired.Since.Before(r.started)
	if mayPredateStart && g.began.IsZero() {
		g.coveredUntil = time.Time{}
	}
	if desired.Since.Before(r.started) { // losses before the start are unknown
		desired.Copies, desired.Since = 0, r.started
	}
	if g.assumed && !g.Growing && r.lowerBound(g.RepairGroup) < r.lowerBound(desired) { // still true of the older items
		desired.Copies, desired.Since = g.Copies, g.Since
	}
	g.RepairGroup = desired
	g.assumed = true
	if !desired.Since.After(r.recheckedAt) && r.holders[r.cfg.Self] {
		g.mayLackStationary = true
	}
	g.changed = cmp.Or(g.changed, now)
	if g.busy {
		g.stale = true
	}
	if desired.Ledger && desired.Copies > 0 && len(g.observed) == 0 {
		ledger := Item{Kind: ItemLedger, Copies: g.Want, Primary: true, Ranked: true}
		holders := lists.First(g.Want, r.ranking(g.Key).coordinators())
		g.observed = r.summarize(g, Survey{Key: g.Key, Items: []Item{ledger}, Holders: [][]peer.ID{holders}})
	}
	if g.busy {
		return
	}
	if g.priority != RepairLastCopy { // only routine work is postponed by further changes
		delete(r.queue, g.Key)
	}
	r.evaluate(g, earliest(now.Add(changeDebounce), g.changed.Add(maxChangeDelay)), false)
}

// Forget removes a group.
func (r *Repair) Forget(key string) {
	delete(r.groups, key)
	delete(r.queue, key)
	delete(r.audit.lacking, key)
}

// Recount records that a member has lost or restored copies of a group's items without a restart.
func (r *Repair) Recount(now time.Time, key string) {
	g := r.groups[key]
	if g == nil {
		return
	}
	g.stale = true
	if !g.busy {
		r.evaluate(g, now.Add(memberDebounce), false)
	}
}

// lowerBound returns the copies that every item has if each lost node held one.
func (r *Repair) lowerBound(g RepairGroup) int {
	copies := g.Copies
	for _, at := range r.lost {
		if !at.Before(g.Since) {
			copies--
		}
	}
	return copies
}

// evaluate queues a group for the given time if it needs a survey. A group that was just surveyed
// is queued only if this node can do something about it.
func (r *Repair) evaluate(g *repairGroup, at time.Time, surveyed bool) {
	order := r.ranking(g.Key)
	due, priority, fewest := false, RepairRoutine, protocol.MaxCopies
	need := func(p RepairPriority, copies int) {
		due, priority, fewest = true, min(priority, p), min(fewest, copies)
	}
	if g.assumed {
		switch bound := r.lowerBound(g.RepairGroup); {
		case bound == 0 && g.Copies == 0: // unknown since the start, but nothing has been lost
			need(RepairRoutine, safeCopies)
		case bound < min(safeCopies, len(r.members)):
			need(RepairLastCopy, max(0, bound))
		case bound < g.Want && order.leads(r.cfg.Self):
			need(RepairRoutine, bound)
		}
	}
	if g.stale || g.partial && order.leads(r.cfg.Self) { // the observations may hide a last copy
		need(RepairLastCopy, safeCopies)
	}
	if g.mayLackStationary && len(r.holders) > 0 && r.stationary > 0 {
		if r.holders[r.cfg.Self] {
			need(RepairLastCopy, safeCopies)
		}
		need(RepairRoutine, safeCopies)
	}
	awaited := r.awaited(g)
	for _, set := range g.observed {
		holders := r.liveHolders(set)
		absent := r.absentCopiesOf(order, set.item, holders, awaited, r.countAbsent(set))
		lacksCopies := set.item.counted() && len(holders) < set.item.Copies
		if len(holders) == 0 {
			if !surveyed { // otherwise there is no source until the members change
				need(RepairLastCopy, 0)
			}
		} else if goal := r.goalOf(order, set.item, holders, absent); goal.copies > 0 {
			if !goal.onlyMoves || g.failures < stationaryTries {
				need(goal.priority, len(holders))
			} else if g.Want > 0 && order.leads(r.cfg.Self) { // the others leave it to the coordinator and the audit
				need(RepairRoutine, len(holders))
			}
		} else if !surveyed && lacksCopies && order.leads(r.cfg.Self) {
			need(RepairRoutine, len(holders)) // the count for Shortage may be out of date
		} else if r.misplaced(order, set.item, holders) {
			need(RepairRoutine, protocol.MaxCopies)
		} else if set.item.Stays && !surveyed { // the ranks do not tell whether a member has returned with a copy
			need(RepairRoutine, protocol.MaxCopies)
		}
	}
	if !due {
		g.changed = time.Time{}
		return
	}
	if r.queue[g.Key] == nil || at.Before(g.dueAt) {
		g.dueAt = at
	}
	r.queue[g.Key], g.priority, g.fewest = g, priority, fewest
}

// advance performs the reviews and audits that are due.
func (r *Repair) advance(now time.Time) {
	if !r.reviewAt.IsZero() && !now.Before(r.reviewAt) {
		r.reviewAt = time.Time{}
		r.expireAbsent(now)
		for _, g := range r.groups {
			if !g.busy {
				r.evaluate(g, now, false)
			}
		}
	}
	r.advanceAudit(now)
}

// Next returns the keys of up to limit groups of one priority that are due, fewest copies first.
// The caller must call Done for each. A node that is not a member has nothing to repair.
func (r *Repair) Next(now time.Time, priority RepairPriority, limit int) []string {
	r.advance(now)
	if !r.isMember() {
		return nil
	}
	var due []*repairGroup
	for _, g := range r.queue {
		if g.priority == priority && !now.Before(g.dueAt) {
			due = keepMostUrgent(due, g, limit)
		}
	}
	var keys []string
	for _, g := range due {
		delete(r.queue, g.Key)
		g.busy, g.stale, g.changed = true, false, time.Time{}
		g.mayLackStationary, g.missedReturn = false, false
		g.began = now
		keys = append(keys, g.Key)
	}
	return keys
}

// keepMostUrgent adds g to a sorted list of at most limit groups. After a start, every job is due, so sorting the
// whole queue for each round would cost more than the surveys.
func keepMostUrgent(sorted []*repairGroup, g *repairGroup, limit int) []*repairGroup {
	isFull := limit > 0 && len(sorted) == limit
	if isFull && compareUrgency(g, sorted[limit-1]) > 0 {
		return sorted
	}
	at, _ := slices.BinarySearchFunc(sorted, g, compareUrgency)
	return lists.First(limit, slices.Insert(sorted, at, g))
}

func compareUrgency(a, b *repairGroup) int {
	return cmp.Or(cmp.Compare(a.fewest, b.fewest), cmp.Compare(a.Key, b.Key))
}

// Wake returns the time at which Next may next return a group of the given priority.
func (r *Repair) Wake(priority RepairPriority) time.Time {
	at := r.audit.at
	if !r.reviewAt.IsZero() {
		at = earliest(at, r.reviewAt)
	}
	for _, g := range r.queue {
		if g.priority == priority && r.isMember() {
			at = earliest(at, g.dueAt)
		}
	}
	return at
}

// Observe records the holders of a group's items before the planned placements, which may take long.
// Shortage counts the missing copies from then on.
func (r *Repair) Observe(s Survey) {
	if g := r.groups[s.Key]; g != nil && g.busy && !s.Incomplete {
		g.awaited = r.awaited(g)
		g.observed = r.summarize(g, s)
	}
}

// Done records the holders of a group's items after the planned placements.
func (r *Repair) Done(now time.Time, s Survey) {
	g := r.groups[s.Key]
	if g == nil || !g.busy { // it was forgotten during the survey
		return
	}
	partial := g.Want > 0 && !r.Coordinates(g.Key)
	sawEverything := !partial && !g.stale && !s.Incomplete
	if len(s.Items) == 0 && sawEverything && !g.Growing {
		r.Forget(s.Key)
		return
	}
	g.awaited = r.awaited(g)
	g.rememberHolders(s.Incomplete)
	g.busy = false
	g.partial = partial
	g.observed = r.summarize(g, s)
	if !r.RanksPortables() || s.Incomplete && len(s.Items) == 0 { // observed identifies no items
		g.coveredUntil = time.Time{}
	} else {
		g.coveredUntil = g.began
	}
	r.scheduleRecount(now, g)
	if !s.Incomplete {
		g.silent = 0
	}
	if g.stale { // the survey may have missed the change, so any assumption still stands
		r.evaluate(g, now.Add(memberDebounce), false)
		return
	}
	g.assumed = g.Growing
	g.Copies = min(safeCopies, len(r.members))
	g.Since = now
	delay := backoff.Policy{First: r.cfg.Retry, Max: r.cfg.MaxRetry}.Delay(g.failures)
	if s.Incomplete {
		if g.silent++; g.silent <= silentTries {
			delay = silentPause
		}
	}
	if s.Incomplete && len(s.Items) == 0 { // the items could not be read
		g.assumed, g.Copies = true, 0
	}
	r.evaluate(g, now.Add(delay), !s.Incomplete)
	if r.queue[g.Key] == nil {
		g.silent, g.failures = 0, 0
		return
	}
	if g.failures++; g.failures == 1 {
		g.failing = now
	}
	// A lasting failure, such as a full disk, can affect every group. The audit retries those at a
	// bounded rate.
	audited := g.Want > 0 && !partial
	if g.priority == RepairRoutine && audited && now.Sub(g.failing) >= auditEvery {
		delete(r.queue, g.Key)
	}
}

// Safe reports whether every item of a group is known to have a copy on another member, so that
// this node can stop without a survey.
func (r *Repair) Safe(key string) bool {
	g := r.groups[key]
	if g == nil || r.isMember() {
		return false
	}
	mayHaveChanged := g.Growing || g.busy || g.stale
	mayLackCopy := g.assumed && r.lowerBound(g.RepairGroup) < 1
	if mayHaveChanged || mayLackCopy {
		return false
	}
	return !slices.ContainsFunc(g.observed, func(set replicaSet) bool { return len(r.liveHolders(set)) == 0 })
}

func (r *Repair) isMember() bool {
	_, member := r.boots[r.cfg.Self]
	return member
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
