//go:build e2e

package main_test

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/cli/remote/remotetest"
)

// These are the actions of the recipes that run everyday tools.
func init() {
	maps.Copy(recipeActions, map[string]func(*recipe){
		"serve-bucket":  serveBucket,
		"serve-webhook": serveWebhook,
		"await-failure": awaitRun("failed"),
		"await-success": awaitRun("succeeded"),
		"close-laptop":  closeLaptop,
		"copy-image":    func(r *recipe) { r.sh(`cp "$DOWNLOADS/graphviz.tar" .`) },
	})
}

// onLaptop calls listen in the laptop's network namespace, where the sockets that it opens then stay.
func (r *recipe) onLaptop(listen func()) {
	enter := func(space *os.File) {
		defer space.Close()
		if err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET); err != nil {
			r.t.Fatal(err)
		}
	}
	open := func(path string) *os.File {
		space, err := os.Open(path)
		if err != nil {
			r.t.Fatal(err)
		}
		return space
	}
	runtime.LockOSThread() // after a failure it stays locked, and so ends with the test
	own := open("/proc/thread-self/ns/net")
	enter(open("/run/netns/" + r.lan.space("laptop")))
	listen()
	enter(own)
	runtime.UnlockOSThread()
}

// serveBucket starts an S3 server on the laptop's loopback interface, which no worker can reach.
// By the end of the page, the bucket must have the report.
func serveBucket(r *recipe) {
	var bucket *remotetest.Bucket
	r.onLaptop(func() { bucket = remotetest.New(r.t) })
	r.sh(fmt.Sprintf("export AWS_ENDPOINT_URL=%s AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s",
		bucket.URL, remotetest.AccessKey, remotetest.SecretKey))
	r.t.Cleanup(func() {
		want := map[string]string{"statuses.csv": "200,3\n404,1\n500,2\n"}
		if got := bucket.Objects("reports/"); !maps.Equal(got, want) {
			r.t.Errorf("the bucket has the reports %q, want %q", got, want)
		}
	})
}

var failureNotice = regexp.MustCompile(`^The report of \d{4}-\S+Z failed with status [1-9]\d*$`)

// serveWebhook starts a server that the workers can reach. By the end of the page, it must have received
// a notice of failure.
func serveWebhook(r *recipe) {
	var listener net.Listener
	var err error
	r.onLaptop(func() { listener, err = net.Listen("tcp", laptopAddress+":0") })
	if err != nil {
		r.t.Fatal(err)
	}
	notices := make(chan string, 100) // more than the runs that fit into a test's time
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body) // a part does not match failureNotice
		notices <- string(body)
	})}
	go func() { _ = server.Serve(listener) }() // until Close
	r.sh("HOOK_URL=http://" + listener.Addr().String())
	r.t.Cleanup(func() {
		server.Close()
		if len(notices) == 0 {
			r.t.Error("the webhook has received no notice")
		}
		for len(notices) > 0 {
			if notice := <-notices; !failureNotice.MatchString(notice) {
				r.t.Errorf("the webhook has received %q", notice)
			}
		}
	})
}

// awaitRun returns an action that waits until a run of the rehearsal has the given state.
func awaitRun(state string) func(*recipe) {
	return func(r *recipe) { r.await("meshnode job runs rehearsal | grep " + state) }
}

// closeLaptop takes the laptop's node away without warning until the sweep has ended. Meanwhile, the
// worker that runs the study crashes after its first checkpoint.
func closeLaptop(r *recipe) {
	r.laptop.kill()
	witness := r.workers["box1"]
	eventually(r.t, "a checkpoint is safe, or the sweep has ended", func() bool {
		time.Sleep(500 * time.Millisecond) // polling interval; the trials need the processor
		logs, _, _ := witness.run("job", "logs", "sweep")
		return strings.Contains(logs, "saved the first checkpoint") || witness.jobStatus("sweep").Finished != nil
	})
	running := witness.jobStatus("sweep").Nodes
	if len(running) == 0 {
		r.t.Fatal("the sweep ended before its worker could crash; it needs more trials")
	}
	for _, name := range recipeWorkers {
		if r.workers[name].id() == running[0].String() {
			r.workers[name].kill()
			r.startWorker(name)
		}
	}
	r.workers["box1"].must("job", "wait", "sweep")
	if logs := r.workers["box1"].must("job", "logs", "sweep"); !strings.Contains(logs, "resuming from") {
		r.t.Errorf("the sweep did not resume from its checkpoint:\n%s", logs)
	}
	r.startLaptop()
	r.meetAll()
}
