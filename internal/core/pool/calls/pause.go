package calls

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/scheduler"
)

// pauseGrace is how long a call may continue on a node that was paused. Most calls finish by then.
// The others are retried on another node, as after the loss of theirs.
const pauseGrace = 5 * time.Second

// findPlaces returns the nodes that can run workers now, and those that could if they were not paused.
// If there are none of the first kind, the error says why.
func findPlaces(mesh Mesh) (places, paused []Node, err error) {
	all, err := mesh.Places()
	for _, n := range all {
		if n.Paused {
			paused = append(paused, n)
		} else {
			places = append(places, n)
		}
	}
	if len(places) == 0 && len(paused) > 0 {
		err = fmt.Errorf("%s: %s (resume it with meshnode resume)", paused[0].Name, scheduler.PauseRefusal)
	}
	return places, paused, err
}

// leavePaused retires the workers on paused nodes, and stops them after pauseGrace. A process that has
// started keeps running, because it cannot be repeated. The caller must hold s.mu.
func (s *Session) leavePaused(paused []Node) {
	s.nodesPaused = len(paused) > 0
	for _, w := range s.workers {
		onPaused := slices.ContainsFunc(paused, func(n Node) bool { return n.ID == w.place.ID })
		runningProcess := s.o.Now && w.started
		evictable := !runningProcess && !w.evicted && w.stop != nil
		if !onPaused || !evictable {
			continue
		}
		w.retired, w.evicted = true, true
		if len(w.assigned) == 0 {
			w.stop()
		} else {
			time.AfterFunc(pauseGrace, w.stop)
		}
	}
}

// reportPaused tells the user, once per pause, that pending calls wait for a paused node. The caller
// must not hold s.mu.
func (s *Session) reportPaused(places, paused []Node) {
	s.mu.Lock()
	placedProcess := s.o.Now && len(s.workers) > 0
	waiting := len(places) == 0 && len(paused) > 0 && !placedProcess
	report := waiting && !s.pauseReported && len(s.calls) > 0
	s.pauseReported = waiting && (s.pauseReported || report)
	s.mu.Unlock()
	if report {
		s.listener.Logged(paused[0].Name, []byte("meshnode: this node is paused and no other can run the calls, so they wait until it resumes\n"))
	}
}
