//go:build e2e

package testnet_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

const (
	uploader    = 3 // a laptop, beside three servers
	uploadBytes = 8 << 20
	uploadTime  = 8 * time.Second // on one of its links
)

// upload is a lab whose laptop submits jobs with large files over slow links. Only the servers run them.
type upload struct {
	*testnet.Net
	t     *testing.T
	shell virtualShell
	set   protocol.CID // of the last job
}

func runUpload(t *testing.T, f func(t *testing.T, u *upload)) {
	u := &upload{}
	cfg, _ := labConfig(3, 1)
	cfg.Labels = map[int][]string{0: {"server"}, 1: {"server"}, 2: {"server"}}
	simulate(t, u.shell.install(cfg), func(t *testing.T, net *testnet.Net) {
		u.Net, u.t = net, t
		for i := range uploader {
			net.SlowLink(uploader, i, testnet.Link{Latency: 2 * time.Millisecond, Bandwidth: 1 << 20})
		}
		time.Sleep(2 * time.Second)
		f(t, u)
	})
}

// store stores a file set on the laptop. Half of its bytes are in one file.
func (u *upload) store(seed byte, size int64) (protocol.CID, func()) {
	const smallFiles = 64
	var archive bytes.Buffer
	w, noise := tar.NewWriter(&archive), rand.NewChaCha8([32]byte{seed})
	for i := range 1 + smallFiles {
		h := &tar.Header{Name: fmt.Sprintf("f%02d", i), Mode: 0o644, Size: size / 2}
		if i > 0 {
			h.Size /= smallFiles
		}
		noError(u.t, w.WriteHeader(h))
		_, err := io.CopyN(w, noise, h.Size)
		noError(u.t, err)
	}
	noError(u.t, w.Close())
	root, release, err := u.Node(uploader).StoreFileSet(u.t.Context(), &archive)
	noError(u.t, err)
	return root, release
}

// submit submits an attached job with a file set, which only the job holds afterward.
func (u *upload) submit(spec node.JobSpec, size int64) protocol.CID {
	var release func()
	u.set, release = u.store(1, size)
	defer release()
	spec.FileSet = u.set
	spec.Attached = true
	return mustSubmit(u.t, u.t.Context(), u.Node(uploader), spec)
}

func (u *upload) status(i int, job protocol.CID) node.JobStatus {
	st, err := u.Node(i).JobStatus(u.t.Context(), job)
	noError(u.t, err)
	return st
}

// awaitCommit waits until the job is safe, and checks that every server holds the roots.
func (u *upload) awaitCommit(job protocol.CID, limit time.Duration, roots ...protocol.CID) {
	u.t.Helper()
	within(u.t, limit, "the job is committed", func() bool { return !u.status(uploader, job).Uncommitted })
	for _, root := range append(roots, u.set) {
		if holders := u.Node(0).Holders(u.t.Context(), root); len(holders) != u.Len() {
			u.t.Errorf("%s has %d holders, want the servers and the laptop", root, len(holders))
		}
	}
}

func onServers(spec node.JobSpec) node.JobSpec {
	spec.Require.Labels = []string{"server"}
	return spec
}

func TestSubmitterUploadsOnce(t *testing.T) {
	t.Parallel()
	one, three := []string{"a 20s"}, []string{"a 20s", "b 20s", "c 20s"}
	for name, c := range map[string]struct {
		job      func(*testing.T, ...string) node.JobSpec
		commands []string
		busy     time.Duration // for which the servers run something else
		early    bool
	}{
		"script":                {job: scriptJob, commands: one, early: true},
		"short script":          {job: scriptJob, commands: []string{"a 1ms"}, early: true},
		"queued script":         {job: scriptJob, commands: one, busy: 30 * time.Second, early: true},
		"briefly queued script": {job: scriptJob, commands: one, busy: uploadTime / 2, early: true},
		"array":                 {job: scriptJob, commands: three},
		"commands":              {job: commandsJob, commands: three, early: true},
	} {
		t.Run(name, func(t *testing.T) {
			runUpload(t, func(t *testing.T, u *upload) {
				if other := shellCommand("other", c.busy); c.busy > 0 {
					mustSubmit(t, t.Context(), u.Node(0), onServers(scriptJob(t, other, other, other)))
					u.shell.awaitRuns(t, "other", 3)
				}

				before, began := u.SentBy(uploader), time.Now()
				job := u.submit(onServers(c.job(t, c.commands...)), uploadBytes)
				if st := u.status(uploader, job); st.Uncommitted != c.early {
					t.Errorf("the new job is uncommitted: %t", st.Uncommitted)
				}
				u.awaitCommit(job, uploadTime+3*time.Second)
				safe := time.Since(began)

				st, runs := awaitEnd(t, u.Node(uploader), job), u.shell.runs("a")
				if st.State != protocol.StateFinal || len(runs) != 1 {
					t.Fatalf("the job is %s after the runs %v: %s", st.State, runs, st.Error)
				}
				if late := time.Since(runs[0].ended); late > 2*time.Second {
					t.Errorf("the job ended %s after its script", late)
				}
				sent := float64(u.SentBy(uploader)-before) / uploadBytes
				t.Logf("started after %s, safe after %s, sent %.2f times", runs[0].began.Sub(began), safe, sent)
				if sent > 1.4 { // a worker returns to the laptop for a block that is slow to reach another
					t.Errorf("the laptop sent the files %.2f times", sent)
				}
			})
		})
	}
}

func TestScriptIsCommittedFirstIfThatIsCheap(t *testing.T) {
	t.Parallel()
	runUpload(t, func(t *testing.T, u *upload) {
		if job := u.submit(scriptJob(t, "small 1s"), 32<<10); u.status(uploader, job).Uncommitted {
			t.Error("a small job is uncommitted")
		}
		u.awaitCommit(u.submit(scriptJob(t, "first 1s"), uploadBytes), time.Minute)
		if job := u.submit(scriptJob(t, "again 1s"), uploadBytes); u.status(uploader, job).Uncommitted {
			t.Error("a job whose files are in the mesh is uncommitted")
		}
	})
}

func TestEarlyScriptKeepsItsContent(t *testing.T) {
	t.Parallel()
	runUpload(t, func(t *testing.T, u *upload) {
		content, release := u.store(2, 1<<20)
		spec := scriptJob(t, "a 1m")
		spec.Content = []string{content.String()}
		job := u.submit(spec, uploadBytes)
		release()
		_, err := u.Node(uploader).Collect(t.Context(), node.CollectOptions{All: true})
		noError(t, err)

		next := scriptJob(t, "next 1s")
		next.After = []protocol.CID{job}
		dependent := mustSubmit(t, t.Context(), u.Node(0), next)
		u.awaitCommit(job, time.Second, content)
		time.Sleep(time.Second)
		if st := u.status(0, job); u.Index(st.Stewards[0]) == uploader || st.Copies != 3 {
			t.Errorf("the laptop still leads, or copies are missing: %+v", st)
		}

		u.PowerOff(uploader)
		wantSuccess(t, u.Node(0), dependent, u.shell.awaitRuns(t, "next", 1)...)
		wantSuccess(t, u.Node(0), job, u.shell.runs("a")...)
	})
}

// TestEarlyScriptAndItsAbsentSubmitter removes the laptop before the commit. The script must run once, on a server.
func TestEarlyScriptAndItsAbsentSubmitter(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ leave, back func(*upload) }{
		"sleeps":     {func(u *upload) { u.Suspend(uploader) }, func(u *upload) { u.Resume(uploader) }},
		"is cut off": {func(u *upload) { u.Partition([]int{0, 1, 2}, []int{uploader}) }, (*upload).Heal},
		"is killed": {
			func(u *upload) { u.Kill(uploader) },
			func(u *upload) { noError(u.t, u.Restart(u.t.Context(), uploader, testnet.KeepDisk)) },
		},
	} {
		for when, running := range map[string]bool{"during the upload": false, "during the run": true} {
			t.Run(name+" "+when, func(t *testing.T) {
				runUpload(t, func(t *testing.T, u *upload) {
					job := u.submit(scriptJob(t, "a 90s"), uploadBytes)
					time.Sleep(uploadTime / 2)
					for limit := time.Now().Add(uploadTime); running && len(u.shell.runs("a")) == 0 && time.Now().Before(limit); {
						time.Sleep(time.Millisecond)
					}
					if !u.status(uploader, job).Uncommitted {
						t.Fatal("the job is already committed")
					}

					c.leave(u)
					time.Sleep(2 * protocol.Grace)
					if st := u.status(0, job); st.State.Ended() != running {
						t.Errorf("without the laptop, the job is %+v", st)
					}

					c.back(u)
					awaitEnd(t, u.Node(uploader), job)
					runs := u.shell.runs("a")
					if len(runs) != 1 || runs[0].node == uploader {
						t.Fatalf("the runs are %v", runs)
					}
					wantSuccess(t, u.Node(0), job, runs...)
					within(t, 5*time.Minute, "the files have their copies", func() bool { return len(u.Node(0).Holders(t.Context(), u.set)) >= 3 })
				})
			})
		}
	}
}
