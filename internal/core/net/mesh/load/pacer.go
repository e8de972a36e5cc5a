package load

import "time"

const (
	// loadBudget is the most report bytes that a node may receive per second in a mesh of any size,
	// including duplicates, signatures and framing.
	loadBudget = 12_000
	// loadTarget leaves part of the budget for control messages, and for nodes with more neighbors
	// than average.
	loadTarget = 9_000
	// loadCopies is how often gossipsub delivers a report: once from each neighbor that got it
	// first.
	loadCopies = gossipD
	// loadOverhead is the cost of a report's envelope: author, sequence number, topic and signature
	// (145 bytes), plus the muxer and TLS (34).
	loadOverhead      = 180
	minReportInterval = time.Second
	// minReportGap is the minimum time between two reports. A node can save up for loadBurst
	// reports, but never more than its share of loadSpan.
	minReportGap = 100 * time.Millisecond
	loadBurst    = 4
	loadSpan     = 4 * time.Second
	// Early reports are spread over 1/loadSpread of the interval, because a job makes all nodes
	// busy at once and queues are limited.
	loadSpread = 8
	// loadRepeat is how many intervals may pass before an unchanged report is repeated. A report is
	// valid for twice as long.
	loadRepeat = 10
	// idleRepeat replaces that time once an idle node has repeated its report, in case one was lost.
	// lastingRepeat replaces it if every member knows that such a report lasts; see Report.Lasts.
	idleRepeat    = maxReportTTL/2 - 15*time.Second
	lastingRepeat = time.Hour
	// capabilitiesRatio is how many report bytes are sent for each byte of repeated capabilities.
	capabilitiesRatio = 4
	// overlayWait is how long a new member needs to get neighbors in the overlay. Gossipsub looks
	// for them once a second, and until then the member receives nothing.
	overlayWait = 2 * time.Second
)

// pacer decides when to send a report and whether to include the capabilities. It is a token bucket
// that fills with the node's share of the budget. It does no I/O and reads no clock.
type pacer struct {
	last     time.Time // when the last report was sent
	filled   time.Time // when tokens was last updated
	tokens   float64   // bytes
	started  bool
	lastLoad Load
	early    time.Time // when a change that deserves an early report was seen
	resting  bool      // the last report only repeated that the node is idle
	lasting  bool      // every member keeps such a report until it is replaced; set by the caller
	jitter   float64   // 0 to 1, redrawn for each report

	capabilitiesID string    // the hash of the capabilities last sent
	members        int       // the number of members that could receive them
	bytesSince     int       // report bytes sent since then
	grown          time.Time // when the region grew beyond members
}

// share returns the bytes per second that each of n members may send.
func share(n int) float64 { return loadTarget / float64(max(1, n)*loadCopies) }

// interval returns the time between reports that keeps n members within the budget.
func interval(n, size int) time.Duration {
	every := time.Duration(float64(size+loadOverhead) / share(n) * float64(time.Second))
	return max(minReportInterval, every)
}

// reportTTL returns how long a report is valid: two repetitions, plus the pause that sending the
// capabilities may cause.
func reportTTL(n, size int) time.Duration {
	return min(maxReportTTL, 2*loadRepeat*interval(n, size)+interval(n, maxCapabilities))
}

// rests reports whether a report of l would only repeat that the node is idle. news is as for due.
func (p *pacer) rests(l Load, news bool) bool {
	idle := l.Running+l.Queued == 0
	sameStore := l.Blocks == p.lastLoad.Blocks && l.Bytes == p.lastLoad.Bytes
	unchanged := p.started && sameStore && l.Equal(p.lastLoad)
	return idle && unchanged && !news
}

// forgetMembers makes every member count as new, because one of them may have missed reports.
func (p *pacer) forgetMembers() { p.members, p.grown = 0, time.Time{} }

// needsCapabilities reports whether the next report should include the capabilities with the given
// hash and size. news means that they changed or a member joined. Otherwise they are repeated in
// proportion to the other bytes sent.
func (p *pacer) needsCapabilities(id string, size, n int) (whole, news bool) {
	news = p.capabilitiesID != id || n > p.members
	return news || p.bytesSince >= capabilitiesRatio*size, news
}

// due reports whether to send l now as size bytes, and otherwise when to ask again. news means that
// some member lacks this node's capabilities.
func (p *pacer) due(l Load, n, size, slots int, news bool, now time.Time) (bool, time.Time) {
	every, cost, rate := interval(n, size), float64(size+loadOverhead), share(n)
	limit := max(cost, min(loadBurst*cost, rate*loadSpan.Seconds()))
	p.tokens = min(limit, p.tokens+rate*now.Sub(p.filled).Seconds())
	p.filled = now
	if n <= p.members {
		p.grown = time.Time{}
	} else if p.grown.IsZero() {
		p.grown = now
	}
	at := now
	switch {
	case !p.started:
	case p.resting && p.rests(l, news):
		at = p.last.Add(idleRepeat)
		if p.lasting {
			at = p.last.Add(lastingRepeat)
		}
	case l.Equal(p.lastLoad) && !news:
		at, p.early = p.last.Add(min(loadRepeat*every, maxReportTTL/2)), time.Time{}
	case l.Equal(p.lastLoad):
		at, p.early = later(p.last.Add(every), p.grown.Add(overlayWait)), time.Time{}
	case l.differs(p.lastLoad, slots):
		if p.early.IsZero() {
			p.early = now
		}
		at = later(p.last.Add(minReportGap), p.early.Add(time.Duration(p.jitter*float64(every)/loadSpread)))
	default:
		at = p.last.Add(every)
	}
	if lacks := cost - p.tokens; lacks > 0 {
		at = later(at, now.Add(time.Duration(lacks/rate*float64(time.Second))+time.Millisecond))
	}
	return !at.After(now), at
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// sent records that l was sent as size bytes. whole means that it included the capabilities with
// the hash id.
func (p *pacer) sent(l Load, n, size int, id string, whole bool, jitter float64, now time.Time) {
	p.tokens -= float64(size + loadOverhead)
	p.resting = p.rests(l, whole && (p.capabilitiesID != id || n > p.members))
	p.last, p.started, p.lastLoad, p.early, p.jitter = now, true, l, time.Time{}, jitter
	p.bytesSince += size
	if whole {
		p.capabilitiesID, p.bytesSince = id, 0
	}
	// After the region shrinks, the next member to join must count as new.
	if n < p.members || whole && now.Sub(p.grown) >= overlayWait {
		p.members, p.grown = n, time.Time{}
	}
}
