package mesh

import (
	"cmp"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

const (
	mib = 1 << 20
	// leakTimeout is how long a node's goroutines may outlive it, for example to time out an unanswered
	// probe of the failure detector.
	leakTimeout = 20 * time.Second
)

// converge starts nodes in this process, and measures the time until all know each other and their
// idle cost afterward.
func converge(t *trial) {
	debug.FreeOSMemory() // release the memory of earlier trials
	defer testnet.SpareGC(t.nodes)()
	goroutines, known := runtime.NumGoroutine(), goleak.IgnoreCurrent()
	t.Cleanup(func() error { // after the mesh is closed
		for end := time.Now().Add(leakTimeout); ; {
			if err := goleak.Find(known); err == nil || time.Now().After(end) {
				return err
			}
		}
	})
	var seconds float64
	t.mesh, seconds = t.Start(cluster.Config{Nodes: t.nodes, Testnet: &testnet.Config{Regions: t.regions}})
	t.Add("all know all after", "s", seconds).AtMost(t.within)
	t.Sleep(t.settle)
	used := t.measureIdle([]int{os.Getpid()})
	if memory := t.Add("memory of the process", "MiB", used.rss); t.nodes <= rssNodes {
		memory.AtMost(processRSS)
	}
	t.Add("processor of an idle node", "% of a core", used.cpu/float64(t.nodes)).AtMost(idleCPU)
	t.Add("goroutines of a node", "", float64(runtime.NumGoroutine()-goroutines)/float64(t.nodes))
	t.recordConns(localViews(t.mesh.Testnet))
}

func localViews(net *testnet.Net) (views []view) {
	for i := range net.Len() {
		views = append(views, newView(nil, net.Node(i).Peers()))
	}
	return views
}

// idle measures a mesh of processes that runs no jobs.
func idle(t *trial) {
	t.start(cluster.Config{Hosts: 1})
	var pids []int
	for _, m := range t.mesh.Members {
		pids = append(pids, m.Pid())
	}
	used, nodes := t.measureIdle(pids), float64(t.nodes)
	if t.net == cluster.InNamespaces {
		t.Add("received, with headers", "B/s", used.received/nodes).AtMost(idleBytes)
		t.Add("sent, with headers", "B/s", used.sent/nodes).AtMost(idleBytes)
	} else {
		// The kernel's count of written bytes includes files, so only received bytes are reported.
		// Whatever one node receives, another has sent.
		t.Add("received, without TCP's headers", "B/s", used.reads/nodes).AtMost(idleBytes)
	}
	t.Add("processor of a node", "% of a core", used.cpu/nodes).AtMost(idleCPU)
	t.Add("processor of a node, most", "% of a core", used.mostCPU)
	t.Add("memory of a node", "MiB", used.rss/nodes)
	t.recordConns(t.views(t.mesh.Members))
}

// snapshot holds the resource usage and traffic of a mesh so far.
type snapshot struct {
	usage          []cluster.Usage         // by process
	traffic        map[string]node.Traffic // stream payloads by protocol
	received, sent int64                   // bytes of the hosts; only known in namespaces
}

// snapshot reads the kernel's counters before it queries the nodes, so that they do not include the
// queries.
func (t *trial) snapshot(pids []int) snapshot {
	s := snapshot{traffic: map[string]node.Traffic{}}
	if t.net == cluster.InNamespaces && t.mesh.Testnet == nil {
		var err error
		s.received, s.sent, err = t.mesh.Network.Traffic()
		t.Must(err)
	}
	for _, pid := range pids {
		u, err := cluster.ReadUsage(pid)
		t.Must(err)
		s.usage = append(s.usage, u)
	}
	statuses, err := t.mesh.Statuses(t.Context())
	t.Must(err)
	for _, st := range statuses {
		for name, n := range st.Traffic {
			sum := s.traffic[name]
			sum.ReceivedBytes, sum.SentBytes = sum.ReceivedBytes+n.ReceivedBytes, sum.SentBytes+n.SentBytes
			s.traffic[name] = sum
		}
	}
	return s
}

// idleCost is what all processes of an idle mesh use together.
type idleCost struct {
	cpu, mostCPU          float64 // percent of a core; mostCPU is that of the busiest process
	rss                   float64 // MiB
	reads, received, sent float64 // bytes per second
}

// measureIdle waits for --idle, and records the bytes per second that a node received and sent in
// streams meanwhile, by protocol.
func (t *trial) measureIdle(pids []int) (c idleCost) {
	first, began := t.snapshot(pids), time.Now()
	t.Sleep(t.idle)
	seconds := time.Since(began).Seconds()
	last := t.snapshot(pids)
	for i, u := range last.usage {
		share := 100 * (u.CPU - first.usage[i].CPU).Seconds() / seconds
		c.cpu += share
		c.mostCPU = max(c.mostCPU, share)
		c.rss += float64(u.RSS) / mib
		c.reads += float64(u.Reads-first.usage[i].Reads) / seconds
	}
	c.received = float64(last.received-first.received) / seconds
	c.sent = float64(last.sent-first.sent) / seconds
	record := func(suffix string, received, sent int64) {
		t.Add("streams, received"+suffix, "B/s", float64(received)/seconds/float64(t.nodes))
		t.Add("streams, sent"+suffix, "B/s", float64(sent)/seconds/float64(t.nodes))
	}
	var allReceived, allSent int64
	for _, name := range slices.Sorted(maps.Keys(last.traffic)) {
		now, was := last.traffic[name], first.traffic[name]
		if received, sent := now.ReceivedBytes-was.ReceivedBytes, now.SentBytes-was.SentBytes; received != 0 || sent != 0 {
			record(": "+cmp.Or(name, "choosing a protocol"), received, sent)
			allReceived, allSent = allReceived+received, allSent+sent
		}
	}
	record("", allReceived, allSent)
	return c
}
