package overview

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/meshnode/meshnode/api"
)

// idPrefix is how much of a job's ID a command names. The first seven characters are the same for all jobs.
const idPrefix = 16

// plainName matches a name that needs no quotes, and is neither a flag nor MEMBER/NAME.
var plainName = regexp.MustCompile(`^\w[\w.-]*$`)

// Forward is a way into a running job.
type Forward struct {
	Port      int  `json:"port"` // 0 for a service that has no replica to ask
	Listening bool `json:"listening"`
	// Command reaches the port from this node. It is empty if the job is not shared with this member.
	Command string `json:"command"`
}

// Viewer is the node from which the user looks at the mesh.
type Viewer struct {
	Owner   api.Owner
	Program string // how the user runs meshnode for that node
}

// Forwards returns the ways into the jobs that have any, by job. The jobs must be sorted newest first.
func (v Viewer) Forwards(jobs []api.JobStatus, ports []api.Port) map[string][]Forward {
	byJob := map[string][]api.Port{}
	for _, p := range ports {
		byJob[p.Job.String()] = append(byJob[p.Job.String()], p)
	}
	all := map[string][]Forward{}
	taken := map[string]bool{} // a name means its owner's newest job that has not ended
	for _, j := range jobs {
		if j.State.Ended() {
			continue
		}
		id := j.Job.String()
		ref := id[:min(len(id), idPrefix)]
		own := v.Owner.Same(j.Owner())
		if own && !taken[j.Name] && plainName.MatchString(j.Name) {
			taken[j.Name] = true
			ref = j.Name
		}
		by := forwarder{command: v.Program + " forward " + ref, isSubmitter: own}
		if list := presenters[j.Kind()].forwards(j, byJob[id], by); len(list) > 0 {
			all[id] = list
		}
	}
	return all
}

// forwarder is how a viewer forwards the ports of one job.
type forwarder struct {
	command     string // reaches the job's declared port
	isSubmitter bool
}

// list returns the distinct ways to the ports. NeedsTask reports whether the command must name a port's task.
func (by forwarder) list(ports []api.Port, needsTask func(api.Port) bool) (list []Forward) {
	for _, p := range ports {
		f := Forward{Port: p.Port, Listening: p.Listening, Command: by.command}
		if !p.Declared {
			f.Command += fmt.Sprint(" ", p.Port)
		}
		if needsTask(p) {
			f.Command += " --task " + p.Task
		}
		if !p.Allowed {
			f.Command = ""
		}
		same := slices.IndexFunc(list, func(g Forward) bool { return g.Port == f.Port && g.Command == f.Command })
		if same < 0 {
			list = append(list, f)
		} else if f.Listening {
			list[same].Listening = true
		}
	}
	return list
}
