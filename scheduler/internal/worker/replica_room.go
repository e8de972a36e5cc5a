package worker

import (
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// When a replica exits unasked, its worker reserves its slots, memory and GPUs for the restart. A queued script
// would otherwise take them, perhaps for days. The reservation belongs to the service and not to a coordinator, so
// it outlasts a takeover.

const (
	// KeepRoomFor is how long such a reservation lasts.
	KeepRoomFor = 30 * time.Second
	// KeptRooms is the reservation number with which an empty Award releases all that a service has on a worker.
	KeptRooms = 0
)

// keepRoom reserves the room of a replica that is about to end, for its own service or for another version.
func (w *Worker) keepRoom(now time.Time, x *workItem, service protocol.CID) {
	if !w.accepts(0) || x.yielded || len(w.reserved) >= maxReservations {
		return
	}
	d := w.sizer.demandOfTask(x)
	w.exits++
	w.reserved[reservation{id: w.exits}] = room{
		service: service, owner: ownerOf(&x.turn), cores: d.cores, tasks: 1, each: d, until: now.Add(KeepRoomFor),
	}
}

// bidKeptRoom reports whether a room is kept for a replica, which then passes the waitlist. It gives up a room
// that no longer suffices, as when the replica was seen to need more memory.
func (w *Worker) bidKeptRoom(now time.Time, job protocol.CID, d demand) bool {
	id, found := w.reserved.oldestKept(job)
	if !found {
		return false
	}
	r := w.reserved[id]
	delete(w.reserved, id)
	if _, fits := w.forecast(now).pool.Find(d.Request); !fits || d.cores > r.cores {
		return false
	}

	r.each = d
	r.cores = d.cores
	r.until = latest(r.until, now.Add(BidTTL+timing.MaxTrip))
	w.reserved[id] = r
	w.waitlist.dropJob(job)
	return true
}

func (rs reservations) oldestKept(job protocol.CID) (oldest reservation, found bool) {
	for key, r := range rs {
		if r.isKeptFor(job) && (!found || key.id < oldest.id) {
			oldest, found = key, true
		}
	}
	return oldest, found
}

func (r room) isKeptFor(job protocol.CID) bool { return r.service.Defined() && r.service == job }

func (rs reservations) releaseKept(job protocol.CID) {
	maps.DeleteFunc(rs, func(_ reservation, r room) bool { return r.isKeptFor(job) })
}

// passKept gives the rooms of a service to another version of it. They expire as before.
func (rs reservations) passKept(from, to protocol.CID) {
	for key, r := range rs {
		if r.isKeptFor(from) {
			r.service = to
			rs[key] = r
		}
	}
}

// awarded ends the reservations that an award uses or releases.
func (rs reservations) awarded(from peer.ID, a *protocol.Award) {
	ofBid := reservation{from, a.Reservation}
	switch _, open := rs[ofBid]; {
	case open:
		delete(rs, ofBid)
	case len(a.Tasks) > 0:
		if kept, found := rs.oldestKept(a.Job); found {
			delete(rs, kept)
		}
	case a.Reservation == KeptRooms:
		rs.releaseKept(a.Job)
	}
}
