package each

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/frontend/native"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxListedNodes bounds the names in the hint for an unknown node.
	maxListedNodes = 30
	// nodePoll is how often a job of --on checks that its nodes can still run it.
	nodePoll = time.Second
	// nodeGrace is how long such a job waits when none can, which is enough for a machine to reboot.
	nodeGrace = 5 * time.Minute
)

// selection holds the nodes that --on, --onall or --nonall select.
type selection struct {
	nodes       []api.Peer // by name
	region      string     // of the local node
	silent      []string   // regions whose members are unknown
	needsImages bool
	grace       time.Duration // for watch; 0 selects nodeGrace
}

// selectNodes returns the nodes of a run, or nil if the commands may run anywhere. For a job, it
// sets the plan's requirement. Unless the job is detached, it fails if none of the nodes can run
// commands.
func selectNodes(ctx context.Context, home config.Home, p *plan.Plan, stderr io.Writer) (*selection, error) {
	o := p.Options
	if o.DryRun || len(o.On) == 0 && !o.OnEveryNode() {
		return nil, nil
	}
	c, err := home.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	peers, silent, err := c.AllPeers(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.Concat(o.On, o.Require.Nodes)
	s, err := newSelection(peers, names, o.Require.Labels)
	if err != nil {
		return nil, err
	}
	s.needsImages = o.Image != nil
	if len(names) == 0 {
		s.silent = silent
	}
	if o.OnEveryNode() {
		return s, nil
	}
	problems := s.problems(s.nodes)
	outlook := "the other nodes get its commands"
	if len(problems) == len(s.nodes) && o.Detach { // the node refuses the job unless one of them can run it later
		outlook = "the job can only wait for it"
	} else if len(problems) == len(s.nodes) {
		return nil, cause.WithHint(errors.New("no selected node can run commands: "+strings.Join(problems, "; ")), "see the nodes with: meshnode peer ls")
	}
	for _, text := range problems {
		fmt.Fprintf(stderr, "meshnode: warning: %s; %s\n", text, outlook)
	}
	o.Require.Nodes = render.Map(s.nodes, func(n api.Peer) string { return n.ID.String() })
	return s, nil
}

// placePrograms restricts the commands to the nodes that can run their compiled programs, unless the user wants
// every node.
func placePrograms(ctx context.Context, c *localapi.Client, p *plan.Plan, stderr io.Writer) error {
	o := p.Options
	if o.OnEveryNode() {
		return nil
	}
	job := native.Job{Code: strings.Join(p.Words, " "), Files: o.BaseFiles, Project: o.Project, ProjectAll: o.ProjectAll}
	return pipeline.PlacePrograms(ctx, c, job, &o.Require, notice.Printer(stderr))
}

// newSelection selects the peers that have the given names and labels. Without names, it selects among all
// workers. A peer whose labels are unknown stays selected, so that its absence is reported.
func newSelection(peers []api.Peer, names, labels []string) (*selection, error) {
	s := &selection{}
	if self := slices.IndexFunc(peers, func(p api.Peer) bool { return p.Self }); self >= 0 {
		s.region = peers[self].Region
	}
	if len(names) == 0 {
		s.nodes = slices.DeleteFunc(slices.Clone(peers), func(p api.Peer) bool { return p.NoWork || isLite(p) })
		if len(s.nodes) == 0 {
			return nil, cause.WithHint(errors.New("no node runs commands"), "invite one with: meshnode invite --roles work,store")
		}
	}
	for _, name := range names {
		found, err := findNodes(peers, name)
		if err != nil {
			return nil, err
		}
		s.nodes = append(s.nodes, found...)
	}
	s.nodes = slices.DeleteFunc(s.nodes, func(p api.Peer) bool {
		has := slices.Concat(p.Labels, p.Platform)
		return len(p.Kinds) > 0 && slices.ContainsFunc(labels, func(label string) bool { return !slices.Contains(has, label) })
	})
	if len(s.nodes) == 0 {
		return nil, cause.WithHint(fmt.Errorf("no selected node has the labels %q", labels), "see the nodes with: meshnode peer ls")
	}
	slices.SortFunc(s.nodes, func(a, b api.Peer) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	s.nodes = slices.CompactFunc(s.nodes, func(a, b api.Peer) bool { return a.ID == b.ID })
	return s, nil
}

// findNodes returns the peers that one value of --on names: by name, by full or short ID, or as a
// list with commas. A live node hides offline ones of the same name, which it has replaced.
func findNodes(peers []api.Peer, name string) ([]api.Peer, error) {
	found := slices.DeleteFunc(slices.Clone(peers), func(p api.Peer) bool {
		named := name == p.Name || name == p.ID.String() || name == render.ShortID(p.ID)
		return name == "" || !named
	})
	if slices.ContainsFunc(found, api.Peer.Live) {
		found = slices.DeleteFunc(found, render.Offline)
	}
	if len(found) > 0 {
		return found, nil
	}
	first, rest, isList := strings.Cut(name, ",")
	if !isList {
		return nil, cause.WithHint(fmt.Errorf("no node is named %q", name), "the nodes are: "+listNames(peers))
	}
	head, err := findNodes(peers, first)
	if err != nil {
		return nil, err
	}
	tail, err := findNodes(peers, rest)
	return append(head, tail...), err
}

func listNames(peers []api.Peer) string {
	names := slices.Compact(slices.Sorted(slices.Values(render.Map(peers, nodeName))))
	return render.List(names[:min(len(names), maxListedNodes)], len(names))
}

func nodeName(p api.Peer) string { return termtext.Printable(cmp.Or(p.Name, render.ShortID(p.ID))) }

// isLite reports whether a node is known to run only Go functions.
func isLite(p api.Peer) bool {
	return len(p.Kinds) > 0 && !slices.Contains(p.Kinds, protocol.Exec) && !slices.Contains(p.Kinds, protocol.Wasm)
}

// problem returns why a node cannot run commands, as a predicate of its name, or "" if it may. A
// node that has not reported its capabilities yet gets the benefit of the doubt.
func (s *selection) problem(p api.Peer) string {
	switch {
	case p.State == api.Older:
		return "runs an earlier release; update it"
	case render.Offline(p):
		return "is offline"
	case p.Region != s.region:
		return "is in the region " + termtext.Printable(p.Region) + "; run the command on a node there"
	case !p.Live():
		return "is unreachable"
	case p.NoWork:
		return "lacks the role work"
	case isLite(p):
		return "is a lite node, which runs no commands"
	case len(p.Kinds) > 0 && !slices.Contains(p.Kinds, protocol.Exec):
		return "does not allow commands; start it with --sandbox or --allow-exec"
	case len(p.Kinds) > 0 && s.needsImages && !slices.Contains(p.Capabilities, protocol.LabelImages):
		n := candidate.NodeOf(p)
		return "does not suit: " + n.Assess(protocol.Needs{Labels: []string{protocol.LabelImages}}).Reason
	case p.Draining || p.Paused:
		return "is paused or drained"
	}
	return ""
}

// restrict returns a requirement that only the selected nodes meet. A nil selection has all nodes.
func (s *selection) restrict(need protocol.Require) protocol.Require {
	if s != nil {
		need.Nodes = render.Map(s.nodes, func(n api.Peer) string { return n.ID.String() })
	}
	return need
}

// problems describes those of the nodes that cannot run commands.
func (s *selection) problems(nodes []api.Peer) []string {
	var out []string
	for _, p := range nodes {
		if why := s.problem(p); why != "" {
			out = append(out, nodeName(p)+" "+why)
		}
	}
	return out
}

// onSelected runs the commands as jobs on the selected nodes. A job would wait for those nodes until
// it expires, so the run fails once none of them has been able to run commands for nodeGrace.
func (r *runner) onSelected(ctx context.Context, s *selection) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer lifetime.Start(ctx, func(ctx context.Context) {
		if err := s.watch(ctx, r.client.Peers, r.errout); err != nil {
			cancel(err)
		}
	})()
	return r.all(ctx)
}

// watch warns of each selected node that is lost, and returns an error if all stay lost.
func (s *selection) watch(ctx context.Context, listPeers func(context.Context) ([]api.Peer, error), stderr io.Writer) error {
	grace := cmp.Or(s.grace, nodeGrace)
	known, waiting := s.problems(s.nodes), false
	for usable := time.Now(); lifetime.Sleep(ctx, nodePoll); {
		peers, err := listPeers(ctx)
		if err != nil {
			continue // the run notices that its own node is gone
		}
		nodes := slices.Clone(s.nodes)
		for i, old := range nodes {
			if at := slices.IndexFunc(peers, func(p api.Peer) bool { return p.ID == old.ID }); at >= 0 {
				nodes[i] = peers[at]
				if nodes[i].Running > 0 { // it may finish its commands
					nodes[i].Draining, nodes[i].Paused = false, false
				}
			} else if old.Region == s.region {
				nodes[i].State = api.Away
			}
		}
		problems := s.problems(nodes)
		for _, text := range problems {
			if !slices.Contains(known, text) {
				known = append(known, text)
				fmt.Fprintln(stderr, "meshnode: warning: "+text)
			}
		}
		if len(problems) < len(nodes) {
			usable, waiting = time.Now(), false
		} else if !waiting {
			waiting = true
			fmt.Fprintf(stderr, "meshnode: waiting up to %.0f minutes for a selected node to return\n", grace.Minutes())
		} else if time.Since(usable) > grace {
			return cause.WithHint(errors.New("the remaining commands cannot run: "+strings.Join(problems, "; ")),
				"with --joblog FILE, --resume runs only the unfinished commands")
		}
	}
	return nil
}

// commandsAtOnce returns how many commands with a requirement an idle member can run at once.
func commandsAtOnce(p api.Peer, r protocol.Require) int {
	n := candidate.NodeOf(p)
	needs := r.Needs()
	needs.Kinds = []protocol.ProgramKind{protocol.Exec}
	if p.State != api.Alive || n.Can(needs) != "" {
		return 0
	}
	return n.Fits(needs, protocol.Usage{})
}
