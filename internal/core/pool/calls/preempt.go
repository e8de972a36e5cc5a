package calls

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
)

// A session may have more workers waiting for slots than it has calls, and must not stop a preemptible script for
// each. A waiting worker therefore reports whether it could start in such a script's room, and the session urges
// one of those for each call that no other worker is about to take. Earlier releases send and get neither frame.

// urgeInterval is how often a waiting worker passes that between its session and its node.
const urgeInterval = 250 * time.Millisecond

// urge makes up to n of the waiting workers stop scripts. It keeps to those that it has already urged. The caller
// must hold Session.mu.
func (s *Session) urge(n int) {
	if s.o.Now { // a process needs its lease without a call
		n = len(s.workers)
	}
	for _, wasUrged := range []bool{true, false} {
		for _, w := range s.workers {
			if w.urged != wasUrged {
				continue
			}
			usable := w.canPreempt && !w.retired && !w.suspected
			w.urged = n > 0 && w.paused && usable
			if w.urged {
				n--
			}
			if w.urged != wasUrged {
				w.out.Post(kindUrge, encodeFlag(w.urged))
			}
		}
	}
}

func (s *Session) noteCanPreempt(w *worker, body []byte) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.canPreempt, err = decodeFlag(body); err != nil {
		return err
	}
	s.dispatch()
	return nil
}

func (p *workerServer) handleUrge(body []byte) error {
	urged, err := decodeFlag(body)
	p.urged.Store(urged)
	return err
}

// awaitGrant waits for a slot or its lease, and returns false if ctx ends first.
func (p *workerServer) awaitGrant(ctx context.Context, slot Slot, granted <-chan struct{}) bool {
	var check <-chan time.Time
	if p.callerUrges {
		check = time.Tick(urgeInterval)
	}
	for {
		select {
		case <-granted:
			return true
		case <-ctx.Done():
			return false
		case <-check:
		}
		if can := slot.Urge(p.urged.Load()); can != p.canPreempt {
			p.canPreempt = can
			p.out.Post(kindCanPreempt, encodeFlag(can))
		}
	}
}

func encodeFlag(set bool) []byte {
	if set {
		return []byte{1}
	}
	return []byte{0}
}

func decodeFlag(body []byte) (bool, error) {
	if len(body) != 1 || body[0] > 1 {
		return false, fmt.Errorf("%w: invalid flag", frame.ErrMalformed)
	}
	return body[0] == 1, nil
}
