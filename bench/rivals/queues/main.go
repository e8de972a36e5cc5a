// Command queues times the job queues that rival durable calls. It starts the queue's server on a Unix socket, with its
// default settings, and submits jobs one by one from several clients, or all in one bulk insert. It prints two numbers: the
// seconds until all jobs have been completed, and the seconds of the upkeep that the server would do for them within the
// next minutes.
//
//	queues river|asynq JOBS CLIENTS single|bulk
//
// It is a module of its own, so that meshnode depends on neither queue.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// workers is how many jobs a queue may run at once. With only a few, it would mostly wait for its server.
	workers = 100
	timeout = 10 * time.Minute
	poll    = 5 * time.Millisecond
)

// queue is a running queue, whose workers add their arguments to a sum.
type queue struct {
	submit    func(ctx context.Context, n int) error
	submitAll func(ctx context.Context, jobs int) error // those from 1 to jobs; may be nil
	completed func(ctx context.Context) (int, error)    // according to the server
	upkeep    func(ctx context.Context) error           // may be nil
	stop      func()
}

var queues = map[string]func(ctx context.Context, dir string, clients int, sum *atomic.Int64) (*queue, error){
	"river": startRiver,
	"asynq": startAsynq,
}

// submitter submits the jobs from 1 to jobs.
type submitter func(ctx context.Context, q *queue, jobs, clients int) error

var submitters = map[string]submitter{
	"single": submitOneByOne,
	"bulk":   submitInBulk,
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 5 || queues[os.Args[1]] == nil || submitters[os.Args[4]] == nil {
		log.Fatal("usage: queues river|asynq JOBS CLIENTS single|bulk")
	}
	jobs, err := strconv.Atoi(os.Args[2])
	clients, err2 := strconv.Atoi(os.Args[3])
	if err := errors.Join(err, err2); err != nil {
		log.Fatal(err)
	}
	if err := run(os.Args[1], jobs, clients, submitters[os.Args[4]]); err != nil {
		log.Fatal(err)
	}
}

func run(name string, jobs, clients int, submit submitter) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dir, err := os.MkdirTemp("/tmp", "queues-") // a socket needs a short path, which the server's user can reach
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	var sum atomic.Int64
	q, err := queues[name](ctx, dir, clients, &sum)
	if err != nil {
		return err
	}
	defer q.stop()

	began := time.Now()
	if err := submit(ctx, q, jobs, clients); err != nil {
		return err
	}
	want := int64(jobs) * int64(jobs+1) / 2
	err = await(ctx, func() error {
		if sum.Load() != want {
			return fmt.Errorf("the sum of the jobs is %d, not %d", sum.Load(), want)
		}
		if n, err := q.completed(ctx); err != nil || n < jobs {
			return errors.Join(err, fmt.Errorf("%d jobs are completed", n))
		}
		return nil
	})
	if err != nil {
		return err
	}
	calls := time.Since(began)

	var upkeep time.Duration
	if q.upkeep != nil {
		began = time.Now()
		if err := q.upkeep(ctx); err != nil {
			return err
		}
		upkeep = time.Since(began)
	}
	fmt.Println(calls.Seconds(), upkeep.Seconds())
	return nil
}

func submitOneByOne(ctx context.Context, q *queue, jobs, clients int) error {
	var group errgroup.Group
	group.SetLimit(clients)
	for n := 1; n <= jobs; n++ {
		group.Go(func() error { return q.submit(ctx, n) })
	}
	return group.Wait()
}

func submitInBulk(ctx context.Context, q *queue, jobs, _ int) error {
	if q.submitAll == nil {
		return errors.New("the queue has no bulk insert")
	}
	return q.submitAll(ctx, jobs)
}

// await calls try until it succeeds, and otherwise returns its last error when ctx is done.
func await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(poll)
	}
}

// serve starts a server, and returns the function that stops it.
func serve(server *exec.Cmd) (stop func(), err error) {
	if err := server.Start(); err != nil {
		return nil, err
	}
	return func() {
		_ = server.Process.Signal(syscall.SIGINT)
		_ = server.Wait()
	}, nil
}
