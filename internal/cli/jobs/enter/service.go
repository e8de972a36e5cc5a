package enter

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// service is the target of a forward to the replicas of a service. The node balances the connections among them.
type service struct{ task api.RunningTask }

func (s service) String() string { return "the replicas of " + s.task.Name }

func (s service) checkPort(port int) error {
	if port == s.task.Port {
		return nil
	}
	return cause.WithHint(fmt.Errorf("the service's port is %d, not %d", s.task.Port, port),
		fmt.Sprintf("write %d:%d to listen on that port here, or select one replica with --task", port, s.task.Port))
}

func (s service) mayRunOn(p api.Peer) bool {
	return p.ID == s.task.Node || slices.Contains(p.Kinds, protocol.Exec)
}

// run lends the listener to the node, which chooses the replicas.
func (service) run(ctx context.Context, f *Forward) error {
	defer f.Close()
	err := f.client.ForwardService(ctx, f.ref.Job, f.listener.(*net.TCPListener), f.note)
	if errors.Is(err, api.ErrEnded) {
		return nil
	}
	return explain(ctx, err)
}

// replicaPoll is how often findScript looks for a replica.
const replicaPoll = 250 * time.Millisecond

// findScript is like Find. For a service, it waits for a replica, and prefers one that is ready. The
// selector is what the user writes to choose a replica.
func findScript(ctx context.Context, c *localapi.Client, ref api.TaskRef, selector string, note Note) (api.RunningTask, error) {
	task, err := Find(ctx, c, ref, note)
	if err != nil || !task.Service {
		return task, err
	}
	job := task.Job
	defer lifetime.Start(ctx, func(ctx context.Context) { NoteWaiting(ctx, c, job, note) })()
	for {
		st, err := c.JobStatus(ctx, job)
		switch {
		case errors.Is(err, cause.ErrCutOff): // NoteWaiting says so
		case err != nil:
			return task, explain(ctx, err)
		case st.State.Ended() || st.Service == nil:
			return task, fmt.Errorf("%w: meshnode job status %s shows how", api.ErrEnded, job)
		case len(st.Service.Replicas) > 0:
			isReady := func(r api.Replica) bool { return r.State == protocol.ReplicaReady }
			r := st.Service.Replicas[max(0, slices.IndexFunc(st.Service.Replicas, isReady))]
			if len(st.Service.Replicas) > 1 {
				note(fmt.Sprintf("entering replica %s on %s; %s selects another", r.Task, r.NodeName, selector))
			}
			return Find(ctx, c, api.TaskRef{Job: r.Job.String(), Task: r.Task}, note)
		case st.Service.Min == 0 && st.Service.Wanted == 0:
			return task, cause.WithHint(fmt.Errorf("service %s is idle, and has no replica", job), "a request through meshnode forward starts one")
		}
		lifetime.Sleep(ctx, replicaPoll)
	}
}

// Standing is a forward that a node keeps open.
type Standing struct {
	Job   string
	Ports Ports
}

// ParseStanding parses "JOB LOCAL:PORT", which are the arguments of meshnode forward.
func ParseStanding(text string) (Standing, error) {
	text = strings.TrimSpace(text)
	space := strings.LastIndex(text, " ") // a job's name may have spaces too
	ports, err := ParsePorts(text[space+1:])
	hasFixedPort := ports.Local != "" && !strings.HasSuffix(ports.Local, ":0")
	if space < 0 || err != nil || !hasFixedPort {
		return Standing{}, fmt.Errorf("%q must be a job and LOCAL:PORT, as in 'api 8080:8000' or 'api 0.0.0.0:8080:8000'", text)
	}
	return Standing{Job: strings.TrimSpace(text[:space]), Ports: ports}, nil
}

// reopenBackoff spaces the attempts to open a standing forward. Each attempt asks the mesh for its jobs.
var reopenBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 10 * time.Second}

// Keep forwards to whichever job has the name, until ctx is done. Without such a job, the port is closed.
// It passes each state of the port to report, before any note about it.
func (s Standing) Keep(ctx context.Context, c *localapi.Client, note Note, report func(state string)) {
	noted := map[string]bool{} // since the forward last worked
	noteOnce := func(text string) {
		if !noted[text] && ctx.Err() == nil {
			note(text)
		}
		noted[text] = true
	}
	waiting := func(api.JobStatus) { report("closed until the job runs") }
	for pause := reopenBackoff.First; ctx.Err() == nil; pause = reopenBackoff.Next(pause) {
		_, err := c.FindTask(ctx, api.TaskRef{Job: s.Job}, waiting) // before the port opens
		var f *Forward
		if err == nil {
			f, err = Listen(ctx, c, api.TaskRef{Job: s.Job}, s.Ports, func(string) {})
		}
		if err == nil {
			f.note = note
			f.outage.note = note
			report("listening on " + f.Address())
			noteOnce(f.String())
			opened := time.Now()
			err = f.Run(ctx)
			if time.Since(opened) >= reopenBackoff.Max { // a service whose update has ended opens, and ends at once
				clear(noted)
				pause = reopenBackoff.First
			}
		}
		if err == nil {
			report("closed, because the job has ended")
		} else {
			report("closed for now: " + err.Error())
			noteOnce("the port is closed for now: " + err.Error())
		}
		lifetime.Sleep(ctx, pause)
	}
}
