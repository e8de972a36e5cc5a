// Package localtest provides a fake node for testing clients of the local API. The fake returns
// scripted responses and records its calls.
//
// Create one with [New], and set its fields before serving it. Its methods are safe for concurrent
// use.
package localtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Node is a fake implementation of localapi.Node.
type Node struct {
	State   node.Status
	Members []node.Peer
	Found   []node.Finding
	Lacking node.Short
	Token   string
	Errs    map[string]error // the error that each method returns, by name
	Hangs   map[string]bool  // methods that block until their context is done

	Seen      []node.JobStatus // statuses that Wait reports; the last one is final
	Planned   node.Plan
	Output    []byte // the job's result, written before any Errs["Result"]
	PartFiles [][]byte
	Partial   bool // the result is provisional
	Entries   []node.LogEntry
	Counted   []node.Counter
	Dones     []node.TaskDone             // tasks that Follow reports
	Stories   map[string]node.Explanation // by STAGE/INDEX, or "" for the whole job

	Entered chan string // receives the name of each method that blocks

	mu      sync.Mutex
	files   map[protocol.CID][]byte
	specs   []node.JobSpec
	ended   []string
	paths   []string
	invites []node.InviteOptions
	drains  []node.DrainOptions
}

// enteredCapacity is the buffer size of Node.Entered.
const enteredCapacity = 16

// New returns a node that is alone in its mesh and knows only the job returned by Job.
func New(id peer.ID) *Node {
	return &Node{
		State:   node.Status{ID: id, Name: "fake", Mesh: id.String(), Region: "default", Addrs: []string{"/ip4/127.0.0.1/tcp/1/p2p/" + id.String()}, Slots: 2},
		Members: []node.Peer{{ID: id, Name: "fake", State: node.Alive, Self: true, Slots: 2}},
		Token:   "token", Errs: map[string]error{}, Hangs: map[string]bool{},
		Entered: make(chan string, enteredCapacity), files: map[protocol.CID][]byte{},
	}
}

// Job returns the ID of the only job that a Node knows.
func Job() protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, []byte("job")) }

// Specs returns the submitted jobs.
func (n *Node) Specs() []node.JobSpec {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]node.JobSpec(nil), n.specs...)
}

// Paths returns the paths that the node was asked to read or write.
func (n *Node) Paths() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.paths...)
}

// Invites returns the options of each Invite call.
func (n *Node) Invites() []node.InviteOptions {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]node.InviteOptions(nil), n.invites...)
}

// Ended returns the blocking methods whose context was canceled.
func (n *Node) Ended() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.ended...)
}

// enter applies the script for method: it blocks, returns an error, or returns nil.
func (n *Node) enter(ctx context.Context, method string) error {
	if n.Hangs[method] {
		n.Entered <- method
		<-ctx.Done()
		n.mu.Lock()
		n.ended = append(n.ended, method)
		n.mu.Unlock()
		return ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Errs[method]
}

// Fail makes method return err from now on. It is safe to call while the node is serving.
func (n *Node) Fail(method string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Errs[method] = err
}

func (n *Node) touch(path string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paths = append(n.paths, path)
}

func (n *Node) Status() node.Status { return n.State }
func (n *Node) Peers() []node.Peer  { return n.Members }

func (n *Node) AllPeers(context.Context) (peers []node.Peer, silent []string) { return n.Members, nil }

func (n *Node) Checkup(context.Context) []node.Finding { return n.Found }

func (n *Node) Short(context.Context) node.Short { return n.Lacking }

// Admitted returns the members, each invited by the previous one.
func (n *Node) Admitted() []node.Admission {
	out := make([]node.Admission, len(n.Members))
	for i, p := range n.Members {
		out[i] = node.Admission{ID: p.ID, Roles: []string{"store", "work"}, Until: time.Date(2031, 1, 2, 3, 4, 5, 0, time.UTC)}
		if i > 0 {
			out[i].InvitedBy = n.Members[i-1].ID
		}
	}
	return out
}

// RemoveMember reports that the removed member invited the next one.
func (n *Node) RemoveMember(ctx context.Context, id peer.ID, _ node.RemoveOptions) (node.Removed, error) {
	got := node.Removed{Told: 1, Live: 2, LetIn: []peer.ID{}}
	for _, m := range n.Admitted() {
		if m.InvitedBy == id {
			got.LetIn = append(got.LetIn, m.ID)
		}
	}
	return got, n.enter(ctx, "RemoveMember")
}

// Invitations returns one invitation with the node's own ID.
func (n *Node) Invitations() ([]node.Invitation, error) {
	made := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	return []node.Invitation{{ID: n.State.ID, Roles: []string{"work"}, Nodes: 5, Joined: []peer.ID{n.State.ID}, Made: made, Until: made.Add(time.Hour)}}, nil
}

func (n *Node) Revoke(ctx context.Context, _ peer.ID) (node.Removed, error) {
	return node.Removed{Told: 2, Live: 2, LetIn: []peer.ID{}}, n.enter(ctx, "Revoke")
}

func (n *Node) Meet(ctx context.Context, _ string) error { return n.enter(ctx, "Meet") }

func (n *Node) Invite(o node.InviteOptions) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.invites = append(n.invites, o)
	return n.Token, n.Errs["Invite"]
}

// Drain reports a running task, then a file being copied, and then completes.
func (n *Node) Drain(ctx context.Context, o node.DrainOptions, report func(node.DrainStatus)) (node.DrainStatus, error) {
	n.mu.Lock()
	n.drains = append(n.drains, o)
	n.mu.Unlock()
	report(node.DrainStatus{Phase: node.DrainTasks, Running: 1})
	st := node.DrainStatus{Phase: node.DrainData, Roots: 2, Held: 1, Bytes: 3 << 20, Moved: 1 << 20}
	report(st)
	if err := n.enter(ctx, "Drain"); err != nil {
		st.Short = 1
		return st, err
	}
	st.Phase, st.Held, st.Moved, st.Copies, st.Left = node.DrainDone, 2, st.Bytes, 2, !o.Stay
	return st, nil
}

func (n *Node) Undrain(ctx context.Context) error { return n.enter(ctx, "Undrain") }

func (n *Node) Pause(ctx context.Context, _ time.Duration) error { return n.enter(ctx, "Pause") }

func (n *Node) Resume(ctx context.Context) error { return n.enter(ctx, "Resume") }

// Drains returns the options of each Drain call.
func (n *Node) Drains() []node.DrainOptions {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]node.DrainOptions(nil), n.drains...)
}

func (n *Node) AddFor(ctx context.Context, path string, keep time.Duration, progress node.Progress) (node.Added, error) {
	n.touch(path)
	if err := n.enter(ctx, "Add"); err != nil {
		return node.Added{}, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return node.Added{}, fmt.Errorf("%w: %w", node.ErrInput, err)
	}
	progress(0, int64(len(data)))
	progress(int64(len(data)), int64(len(data)))
	c := protocol.NewCID(protocol.CodecRaw, data)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.files[c] = data
	added := node.Added{CID: c, Bytes: int64(len(data)), Files: 1, Copies: 1}
	if keep != 0 {
		added.Until = time.Unix(0, 0).Add(keep)
	}
	return added, nil
}

func (n *Node) file(c protocol.CID) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	data, ok := n.files[c]
	if !ok {
		return nil, fmt.Errorf("%w: %s", node.ErrNotFound, c)
	}
	return data, nil
}

func (n *Node) Cat(ctx context.Context, c protocol.CID, w io.Writer) error {
	if err := n.enter(ctx, "Cat"); err != nil {
		return err
	}
	data, err := n.file(c)
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	return err
}

func (n *Node) Size(ctx context.Context, c protocol.CID) (int64, error) {
	if err := n.enter(ctx, "Size"); err != nil {
		return 0, err
	}
	data, err := n.file(c)
	return int64(len(data)), err
}

func (n *Node) Get(ctx context.Context, c protocol.CID, path string, progress node.Progress) error {
	n.touch(path)
	if err := n.enter(ctx, "Get"); err != nil {
		return err
	}
	data, err := n.file(c)
	if err != nil {
		return err
	}
	progress(int64(len(data)), int64(len(data)))
	return os.WriteFile(path, data, 0o600)
}

func (n *Node) Submit(ctx context.Context, spec node.JobSpec, progress node.Progress) (protocol.CID, error) {
	n.mu.Lock()
	n.specs = append(n.specs, spec)
	n.mu.Unlock()
	if err := n.enter(ctx, "Submit"); err != nil {
		return "", err
	}
	progress(1, 1)
	return Job(), nil
}

// Plan returns n.Planned with the name of spec.
func (n *Node) Plan(ctx context.Context, spec node.JobSpec, progress node.Progress) (node.Plan, error) {
	if err := n.enter(ctx, "Plan"); err != nil {
		return node.Plan{}, err
	}
	progress(1, 1)
	plan := n.Planned
	plan.Name = spec.Name
	return plan, nil
}

func (n *Node) ListJobs(ctx context.Context, limit int) (node.JobList, error) {
	jobs, err := n.RecentJobs(ctx, limit)
	return node.JobList{Jobs: append([]node.JobStatus{}, jobs...)}, err
}

func (n *Node) RecentJobs(ctx context.Context, _ int) ([]node.JobStatus, error) {
	if err := n.enter(ctx, "Jobs"); err != nil {
		return nil, err
	}
	return n.last(), nil
}

// last returns the final status as a list, or nil if n.Seen is empty.
func (n *Node) last() []node.JobStatus {
	if len(n.Seen) == 0 {
		return nil
	}
	return n.Seen[len(n.Seen)-1:]
}

func (n *Node) known(job protocol.CID) error {
	if job != Job() {
		return fmt.Errorf("%w: %s", node.ErrUnknownJob, job)
	}
	return nil
}

func (n *Node) JobStatus(ctx context.Context, job protocol.CID) (node.JobStatus, error) {
	if err := n.enter(ctx, "JobStatus"); err != nil {
		return node.JobStatus{}, err
	}
	if err := n.known(job); err != nil {
		return node.JobStatus{}, err
	}
	return n.Seen[len(n.Seen)-1], nil
}

func (n *Node) Wait(ctx context.Context, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error) {
	if err := n.known(job); err != nil {
		return node.JobStatus{}, err
	}
	for _, st := range n.Seen {
		report(st)
	}
	if err := n.enter(ctx, "Wait"); err != nil {
		return node.JobStatus{}, err
	}
	return n.Seen[len(n.Seen)-1], nil
}

func (n *Node) Result(ctx context.Context, job protocol.CID, w io.Writer) (bool, error) {
	if err := n.known(job); err != nil {
		return false, err
	}
	if _, err := io.Copy(w, bytes.NewReader(n.Output)); err != nil {
		return false, err
	}
	return n.Partial, n.enter(ctx, "Result")
}

func (n *Node) Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	if err := n.known(job); err != nil {
		return nil, err
	}
	var parts []protocol.CID
	for _, part := range n.PartFiles {
		parts = append(parts, protocol.NewCID(protocol.CodecRaw, part))
	}
	return parts, n.enter(ctx, "Parts")
}

func (n *Node) ResultParts(ctx context.Context, job protocol.CID, path string) (bool, error) {
	n.touch(path)
	if err := n.enter(ctx, "ResultParts"); err != nil {
		return false, err
	}
	if err := n.known(job); err != nil {
		return false, err
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return false, err
	}
	for i, part := range n.PartFiles {
		if err := os.WriteFile(filepath.Join(path, fmt.Sprintf("part-%05d", i)), part, 0o600); err != nil {
			return false, err
		}
	}
	return n.Partial, nil
}

func (n *Node) Logs(ctx context.Context, job protocol.CID, each func(node.LogEntry) error) error {
	if err := n.known(job); err != nil {
		return err
	}
	for _, e := range n.Entries {
		if err := each(e); err != nil {
			return err
		}
	}
	return n.enter(ctx, "Logs")
}

// FollowLogs reports each log in two parts: its text, and then the end of the run.
func (n *Node) FollowLogs(ctx context.Context, job protocol.CID, each func(node.LogPart) error) (node.JobStatus, error) {
	if err := n.known(job); err != nil {
		return node.JobStatus{}, err
	}
	for _, e := range n.Entries {
		p := node.LogPart{Task: e.Task, Stage: e.Stage, Worker: e.Worker, Text: strings.TrimSuffix(e.Log, "\n") + "\n"}
		if err := each(p); err != nil {
			return node.JobStatus{}, err
		}
		p.Text, p.Ended, p.Took, p.Failed = "", true, e.Took, e.Failed
		if err := each(p); err != nil {
			return node.JobStatus{}, err
		}
	}
	if err := n.enter(ctx, "FollowLogs"); err != nil {
		return node.JobStatus{}, err
	}
	return n.Seen[len(n.Seen)-1], nil
}

func (n *Node) Counters(ctx context.Context, job protocol.CID) ([]node.Counter, error) {
	if err := n.enter(ctx, "Counters"); err != nil {
		return nil, err
	}
	return n.Counted, n.known(job)
}

// Follow reports n.Dones and returns the final status.
func (n *Node) Follow(ctx context.Context, job protocol.CID, _ string, each func(node.TaskDone) error) (node.JobStatus, error) {
	if err := n.known(job); err != nil {
		return node.JobStatus{}, err
	}
	for _, d := range n.Dones {
		if err := each(d); err != nil {
			return node.JobStatus{}, err
		}
	}
	if err := n.enter(ctx, "Follow"); err != nil {
		return node.JobStatus{}, err
	}
	return n.Seen[len(n.Seen)-1], nil
}

// Watch is Follow.
func (n *Node) Watch(ctx context.Context, job protocol.CID, stage string, each func(node.TaskDone) error) (node.JobStatus, error) {
	return n.Follow(ctx, job, stage, each)
}

// FindTask accepts only the numeric keys in n.Stories.
func (n *Node) FindTask(_ context.Context, job protocol.CID, text string) (protocol.Key, error) {
	if err := n.known(job); err != nil {
		return protocol.Key{}, err
	}
	var k protocol.Key
	if _, err := fmt.Sscanf(text, "%d/%d", &k.Stage, &k.Index); err != nil {
		return k, fmt.Errorf("%w: %q", node.ErrUnknownTask, text)
	}
	if _, known := n.Stories[k.String()]; !known {
		return k, fmt.Errorf("%w: the job has no task %s", node.ErrUnknownTask, k)
	}
	return k, nil
}

func (n *Node) Explain(ctx context.Context, job protocol.CID, task *protocol.Key) (node.Explanation, error) {
	if err := n.enter(ctx, "Explain"); err != nil {
		return node.Explanation{}, err
	}
	if task != nil {
		return n.Stories[task.String()], n.known(job)
	}
	return n.Stories[""], n.known(job)
}

// Detach behaves like Cancel.
func (n *Node) Detach(ctx context.Context, job protocol.CID) error {
	if err := n.enter(ctx, "Detach"); err != nil {
		return err
	}
	return n.known(job)
}

// Stop behaves like Cancel.
func (n *Node) Stop(ctx context.Context, job protocol.CID) error {
	if err := n.enter(ctx, "Stop"); err != nil {
		return err
	}
	return n.known(job)
}

func (n *Node) Cancel(ctx context.Context, job protocol.CID) error {
	if err := n.enter(ctx, "Cancel"); err != nil {
		return err
	}
	return n.known(job)
}
