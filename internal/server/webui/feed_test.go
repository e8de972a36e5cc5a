//go:build e2e

package webui

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var recording = flag.Bool("record", false, "make TestFeedIsComplete write its recording to "+recorded)

const (
	recorded = "testdata/feed.json.zst"
	// sampleInterval is the time between two samples of a feed.
	sampleInterval = time.Second
)

// sample is the state that a node reports at one time.
type sample struct {
	At    time.Time        `json:"at"`
	Peers []node.Peer      `json:"peers"`
	Jobs  []node.JobStatus `json:"jobs"` // all but the large job; set in the first sample only
	Told  node.Explanation `json:"told"` // the large job, with only the new events
}

// TestFeedIsComplete polls a node once per second during a job in which another node dies, and
// checks that the page learns of every task. With -record it uses a large mesh and job and saves
// the feed, which takes about 15 minutes.
func TestFeedIsComplete(t *testing.T) {
	nodes, tasks, others := 8, 200, 2
	if *recording {
		nodes, tasks, others = 50, 10_000, maxJobs
	}
	var feed []sample
	testnet.Simulate(t, testnet.Config{Nodes: nodes, Slots: 2, Funcs: map[string]node.Func{"render": render}}, func(t *testing.T, net *testnet.Net) {
		feed = recordFeed(t, net, tasks, others)
	})
	gathered := newRuns()
	for _, m := range feed {
		gathered.update(m.Told)
	}
	done := map[string]bool{}
	for _, r := range gathered.ended {
		if r.How == howDone {
			done[r.Task] = true
		}
	}
	equal(t, "tasks that the page knows to be done", len(done), feed[len(feed)-1].Told.Job.Total)
	if *recording {
		ok(t, writeFeed(feed))
	}
}

// render takes up to two seconds and occasionally fails, depending on its input and the time.
func render(ctx context.Context, in io.Reader, out, log io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	sum := fnv.New32a()
	fmt.Fprintf(sum, "%s %d", text, time.Now().UnixNano()%1000)
	select {
	case <-time.After(time.Duration(200+sum.Sum32()%1800) * time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}
	if sum.Sum32()%500 == 0 {
		return fmt.Errorf("the light went out at %s", text)
	}
	_, err = out.Write(text)
	return err
}

// ignoredEvents are the event kinds that the page does not use. They are more than half of all
// events.
var ignoredEvents = []protocol.EventKind{protocol.EventOffered, protocol.EventBid, protocol.EventFull}

// recordFeed runs several small jobs and a large one, and samples a node once per second.
func recordFeed(t *testing.T, net *testnet.Net, tasks, others int) []sample {
	ctx, n := t.Context(), net.Node(0)
	submit := func(name string, tasks int) protocol.CID {
		path := filepath.Join(t.TempDir(), "frames")
		var text strings.Builder
		for i := range tasks {
			fmt.Fprintf(&text, "%s %07d\n", name, i)
		}
		ok(t, os.WriteFile(path, []byte(text.String()), 0o600))
		id, err := n.Submit(ctx, node.JobSpec{
			Name: name, Map: node.ProgramSpec{Kind: protocol.Func, Func: "render"}, Inputs: []string{path}, Split: int64(text.Len() / tasks),
		}, nil)
		ok(t, err)
		return id
	}
	for i := range others {
		_, err := n.Wait(ctx, submit(fmt.Sprint("sketch", i), 3), nil)
		ok(t, err)
	}
	var feed []sample
	small, err := n.Jobs(ctx)
	ok(t, err)
	large, heard, killed := submit("film", tasks), map[string]bool{}, false
	for over := false; !over; time.Sleep(sampleInterval) {
		told, err := n.Explain(ctx, large, nil)
		ok(t, err)
		told.Events = slices.DeleteFunc(told.Events, func(e node.StoryEvent) bool {
			key := fmt.Sprint(e)
			known := heard[key]
			heard[key] = true
			return known || slices.Contains(ignoredEvents, e.Kind)
		})
		for i, e := range told.Events { // makes the recording smaller
			told.Events[i].At, told.Events[i].Took = e.At.Truncate(time.Millisecond), e.Took.Truncate(time.Millisecond)
		}
		feed = append(feed, sample{At: time.Now(), Peers: n.Peers(), Jobs: small, Told: told})
		small = nil
		if told.Job.Done > tasks/2 && !killed {
			killed = true
			net.Kill(7)
		}
		over = told.Job.State.Ended()
	}
	return feed
}

func writeFeed(feed []sample) error {
	if err := os.MkdirAll(filepath.Dir(recorded), 0o755); err != nil {
		return err
	}
	f, err := os.Create(recorded)
	if err != nil {
		return err
	}
	defer f.Close()
	packed, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(8<<20))
	if err != nil {
		return err
	}
	if err := json.NewEncoder(packed).Encode(feed); err != nil {
		return err
	}
	return packed.Close()
}

// feed is a Node that replays a recording as if it were happening now.
type feed struct {
	*fakeNode
	samples []sample
	large   protocol.CID
	began   time.Time

	mu  sync.Mutex
	now int // index of the current sample; each Explain of the job advances it
}

func readFeed(t *testing.T) *feed {
	t.Helper()
	f := &feed{fakeNode: newFakeNode(t)}
	file, err := os.Open(recorded)
	ok(t, err)
	defer file.Close()
	text, err := zstd.NewReader(file)
	ok(t, err)
	defer text.Close()
	ok(t, json.NewDecoder(text).Decode(&f.samples))
	f.large = f.samples[0].Told.Job.Job
	return f
}

// last returns the duration of the recorded job.
func (f *feed) last() time.Duration { return time.Duration(len(f.samples)-1) * sampleInterval }

// shifted converts a recorded time to replay time.
func (f *feed) shifted(at time.Time) time.Time { return at.Add(f.began.Sub(f.samples[0].At)) }

func (f *feed) status(j node.JobStatus) node.JobStatus {
	for _, at := range []**time.Time{&j.Started, &j.Finished} {
		if *at != nil {
			today := f.shifted(**at)
			*at = &today
		}
	}
	return j
}

func (f *feed) Peers(context.Context) ([]node.Peer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Clone(f.samples[f.now].Peers)
	for i := range all {
		all[i].Since = f.shifted(all[i].Since)
	}
	return all, nil
}

func (f *feed) FindJobs(_ context.Context, query node.JobQuery) (node.JobList, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := []node.JobStatus{f.status(f.samples[f.now].Told.Job)}
	for _, j := range f.samples[0].Jobs {
		all = append(all, f.status(j))
	}
	list := node.JobList{Jobs: all}
	q, err := jobquery.Parse(query)
	q.Apply(&list)
	return list, err
}

func (f *feed) Explain(_ context.Context, _ protocol.CID, task string) (node.Explanation, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := f.samples[f.now].Told
	if task == "" {
		f.now = min(f.now+1, len(f.samples)-1)
		e = f.samples[f.now].Told
		e.Events = slices.Clone(e.Events)
	} else {
		e.Task, e.Events = task, nil
		for _, m := range f.samples[:f.now+1] {
			for _, v := range m.Told.Events {
				if slices.Contains(v.Tasks, task) {
					e.Events = append(e.Events, v)
				}
			}
		}
	}
	e.Job = f.status(e.Job)
	for i := range e.Events {
		e.Events[i].At = f.shifted(e.Events[i].At)
	}
	return e, nil
}
