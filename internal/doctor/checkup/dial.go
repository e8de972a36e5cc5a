package checkup

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// Bounds of what is dialed while no node runs: members' addresses, and few.
const (
	maxDialed    = 16 // members, who was seen last first
	maxDialAddrs = 3  // of each
	dialAtOnce   = 8
	// dialWait is longer than any network needs that a mesh can live on, and
	// dialAll what somebody waits for an answer.
	dialWait = 2 * time.Second
	dialAll  = 10 * time.Second
)

// answer is what came of looking for one member.
type answer struct {
	member mesh.Acquaintance
	at     string // where something takes connections; "" when nowhere
	failed *mesh.DialFailure
}

// lookFor opens a TCP connection to each member, and closes it again.
func lookFor(ctx context.Context, known []mesh.Acquaintance) []answer {
	ctx, cancel := context.WithTimeout(ctx, dialAll)
	defer cancel()
	out := make([]answer, min(len(known), maxDialed))
	places := make(chan struct{}, dialAtOnce)
	var wg sync.WaitGroup
	for i := range out {
		wg.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			out[i] = lookForOne(ctx, known[i])
		})
	}
	wg.Wait()
	return out
}

func lookForOne(ctx context.Context, member mesh.Acquaintance) answer {
	a := answer{member: member, failed: &mesh.DialFailure{Cause: mesh.CauseNoAddress}}
	dialer := net.Dialer{Timeout: dialWait}
	for _, addr := range member.Addrs[:min(len(member.Addrs), maxDialAddrs)] {
		conn, err := dialer.DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close()
			return answer{member: member, at: addr}
		}
		a.failed = &mesh.DialFailure{Cause: mesh.CauseOf(err), Addr: addr, Err: err}
	}
	return a
}

// remembered tells which members could be found if the node were started.
func remembered(answers []answer, all int) []Finding {
	if all == 0 {
		return []Finding{ok("peers", "no other member is remembered")}
	}
	var out []Finding
	found := 0
	for _, a := range answers {
		if a.at != "" {
			found++
			continue
		}
		reason, hint := Why(a.failed)
		out = append(out, trouble("peers", Warn, who("", a.member.ID)+" cannot be reached: "+reason, hint))
	}
	text := fmt.Sprintf("members that are remembered and take connections: %d of %d", found, len(answers))
	if all > len(answers) {
		text += fmt.Sprintf(" (%d more were not tried)", all-len(answers))
	}
	if found == 0 {
		return append([]Finding{trouble("peers", Warn, text, "this node would be alone until one of them runs")}, out...)
	}
	if len(out) > maxNamed {
		out = out[:maxNamed]
	}
	return append([]Finding{ok("peers", "%s", text)}, out...)
}
