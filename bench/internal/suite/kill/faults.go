package kill

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/protocol"
)

// injectAll fails each round of victims when it is due. It returns false if the job ends first.
func (t *trial) injectAll() bool {
	r := t.res
	if !t.watch(func() bool { return r.End.Done*100 >= cmp.Or(t.firstFaultAt, t.at)*r.End.Total }) {
		return false
	}
	rounds := t.victims(t.roles())
	t.faultTime = time.Now()
	r.FaultAt = t.faultTime.Sub(t.began).Seconds()
	r.DoneAt = r.End.Done
	switch {
	case t.fault == noFault:
		r.Noticed = 0
	case len(rounds) == 0:
		t.Fatalf("no node has the role that this case fails; use more --nodes")
	default:
		t.inject(rounds[0])
	}
	t.startProbes(slices.Concat(rounds...))
	for i := 1; i < len(rounds); i++ {
		if !t.watch(t.replaced) || t.restart && !t.restartVictims() {
			return false
		}
		t.inject(rounds[i])
	}
	return true
}

// roles returns the nodes' roles. The observer is not listed as busy.
func (t *trial) roles() roles {
	r, st := roles{nodes: t.nodes, submitter: t.nodes - 1}, t.res.End
	for _, id := range st.Stewards {
		r.coordinators = append(r.coordinators, t.mesh.Index(id))
	}
	for _, m := range t.mesh.Members {
		if m != t.observer {
			r.busy = append(r.busy, m.Index)
		}
	}
	slices.SortStableFunc(r.busy, func(a, b int) int {
		return st.Workers[t.mesh.Members[b].ID] - st.Workers[t.mesh.Members[a].ID]
	})
	return r
}

// inject applies the case's fault to the victims without waiting for its effect.
func (t *trial) inject(victims []int) {
	if slices.Contains(victims, t.observer.Index) {
		t.Fatalf("this case would fail the observer; use more --nodes")
	}
	for _, i := range victims {
		id, name := t.mesh.Members[i].ID, fmt.Sprint("n", i)
		if rank := slices.Index(t.res.End.Stewards, id); rank >= 0 {
			name += fmt.Sprint(" steward", rank)
		}
		if id == t.res.End.Submitter {
			name += " submitter"
		}
		t.faulted = append(t.faulted, i)
		t.res.Victims = append(t.res.Victims, name)
	}
	switch t.fault {
	case killed:
		t.Must(t.mesh.Signal(victims, syscall.SIGKILL))
	case stopped:
		t.Must(t.mesh.Signal(victims, syscall.SIGSTOP))
	case cutOff:
		t.Must(t.mesh.Network.Cut(victims))
	case partitioned:
		t.Must(t.mesh.Network.Part(victims))
	case muted:
		t.Must(t.mesh.Network.Mute(victims))
	}
}

// heal ends a temporary fault.
func (t *trial) heal() {
	t.returned, t.faulted = t.faulted, nil
	if t.fault == stopped {
		t.Must(t.mesh.Signal(t.returned, syscall.SIGCONT))
	} else {
		t.Must(t.mesh.Network.Heal(t.returned))
	}
}

// startProbes starts a probe at each node that is not among the victims of any round.
func (t *trial) startProbes(victims []int) {
	t.accepted = make([]float64, t.nodes)
	for i, m := range t.mesh.Members {
		if !slices.Contains(victims, i) {
			t.probes.Go(func() { t.accepted[i] = t.probe(m) })
		}
	}
}

// replaced reports whether the job has a full set of coordinators again, none of them a victim.
func (t *trial) replaced() bool {
	coordinators := t.roles().coordinators
	return !overlap(coordinators, t.faulted) && len(coordinators) >= protocol.DefaultCopies && t.res.End.Done > t.res.DoneAt
}

// restartVictims restarts the killed nodes with their data, and waits until the observer considers
// every node alive. It returns false if the job ends first.
func (t *trial) restartVictims() bool {
	starting := t.faulted
	t.faulted = nil
	for _, i := range starting {
		m := t.mesh.Members[i]
		<-m.Exited()
		m.Disconnect()
		t.Must(t.mesh.Launch(m, ""))
	}
	return t.watch(func() bool {
		for ; len(starting) > 0; starting = starting[1:] {
			err := t.mesh.Members[starting[0]].Reach(t.Context())
			if _, ended := errors.AsType[*cluster.EndedError](err); ended {
				t.Must(err)
			} else if err != nil {
				return false
			}
			t.returned = append(t.returned, starting[0])
		}
		alive, _ := t.alive() // a failed request is repeated
		return len(alive) >= t.nodes
	})
}

// alive returns the nodes that the observer considers alive.
func (t *trial) alive() (nodes []int, err error) {
	peers, err := t.observer.Client.Peers(t.Context())
	for _, p := range peers {
		if p.Live() {
			nodes = append(nodes, t.mesh.Index(p.ID))
		}
	}
	return nodes, err
}

func overlap(a, b []int) bool {
	return slices.ContainsFunc(a, func(i int) bool { return slices.Contains(b, i) })
}
