package scheduler

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A node whose disk is full is no place for work, and its trouble alone: others run the
// tasks, and copies are made where there is room (rule R17).

// SetRoom tells the worker why this node has no room for results, or "" when it has. With
// none it bids for nothing, steals nothing, and gives back what waits here; what runs
// goes on, since there may be room for it when it ends.
func (w *Worker) SetRoom(why string) []Effect {
	became := why != "" && w.full == ""
	w.full = why
	if !became {
		return nil
	}
	return w.emptyQueue().effects()
}

// takes reports whether tasks may come here.
func (w *Worker) takes() bool { return !w.draining && w.full == "" }

// blames reports whether a task has failed on its hosts often enough to fail the job: so
// many runs, on as many nodes as there are that can run it. One bad node is no reason
// while there are others, and nodes that had no room for its result, which are not broken,
// are none either.
func (s *Steward) blames(k protocol.Key, runs, broken int, hosts map[peer.ID]bool) bool {
	most := s.plan.Manifest.Policy.WithDefaults().Retries
	if runs < most {
		return false
	}
	fresh := 0 // nodes on which it has not failed
	for _, n := range s.capable(k.Stage) {
		if !hosts[n.ID] {
			fresh++
		}
	}
	return broken >= most || fresh == 0
}
