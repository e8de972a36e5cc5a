// Package events tells a node's operator what has happened in its region.
//
// The mesh neither records nor sends events. While a node has a listener, its watcher reads the members' jobs, and
// derives events by comparing them with marks of what it has reported. An event is in the journal before its mark is
// stored, and a mark before the position from which reading continues. A crash therefore repeats events, and loses
// none.
//
// A Service is safe for concurrent use. Only the goroutine in Run uses the watcher.
package events

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// In a large region, the pause between two polls is at least pausePerMember for each member.
	pausePerMember = 100 * time.Millisecond
	// countsLease is how long the node listens after a request for its counts.
	countsLease = 15 * time.Minute
	// gaveUpNotice is how long an undelivered event is a finding.
	gaveUpNotice = 7 * 24 * time.Hour
)

// pollBackoff spaces the polls while no job changes.
var pollBackoff = backoff.Policy{First: time.Second, Max: 15 * time.Second}

const lostCommandText = "this node had an on-event command before its restart, and has none now"

// Config holds the dependencies of a Service. Every field but Command is required.
type Config struct {
	Cluster *cluster.Cluster
	Store   *storage.Store
	Jobs    *client.Client
	// Runs returns the kept runs of a schedule whose time has come.
	Runs func(context.Context, protocol.JobState) ([]api.CommandStatus, error)
	// Short counts the under-replicated content, and reports whether all storing members have answered.
	Short  func(context.Context) (api.Short, bool)
	Logger *slog.Logger

	Command string // a shell command to run for each event
	Dir     string // the node's directory
}

// Service derives, keeps and delivers events.
type Service struct {
	cfg     Config
	journal *journal
	watcher *watcher
	wake    chan struct{} // signals a new listener
	// lostCommand means that the node had a command in its previous run, and has none now.
	lostCommand bool

	mu        sync.Mutex
	followers int
	leaseEnd  time.Time
	failure   error // of the latest poll
}

// New reads the stored events. With a command, everything that happens from now on is reported.
func New(cfg Config) (s *Service, err error) {
	if cfg.Dir, err = filepath.Abs(cfg.Dir); err != nil {
		return nil, err
	}
	s = &Service{cfg: cfg, wake: make(chan struct{}, 1)}
	if s.journal, err = openJournal(cfg.Store); err != nil {
		return nil, fmt.Errorf("reading the stored events: %w", err)
	}
	s.watcher = newWatcher(cfg, s.journal)
	if cfg.Command != "" {
		s.noteFailure(s.watcher.begin()) // a full disk must not stop the node, and each poll tries again
	}
	if err := s.rememberCommand(); err != nil {
		cfg.Logger.Warn("failed to record whether on-event is set", "error", err)
	}
	return s, nil
}

// rememberCommand sets lostCommand, and stores for the next run whether there is a command.
func (s *Service) rememberCommand() error {
	if s.cfg.Command != "" {
		return s.cfg.Store.PutMeta(commandKey, protocol.Encode(true))
	}
	if !load(s.cfg.Store, commandKey, &s.lostCommand) {
		return nil
	}
	s.cfg.Logger.Warn(lostCommandText)
	return s.cfg.Store.DeleteMeta(commandKey)
}

// Run watches the mesh whenever there is a listener, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if !lifetime.Await(ctx, s.cfg.Cluster.Ready()) {
		return
	}
	if s.cfg.Command != "" {
		run := func(ctx context.Context, e api.MeshEvent) error { return runCommand(ctx, s.cfg.Command, s.cfg.Dir, e) }
		stop := lifetime.Start(ctx, func(ctx context.Context) { s.journal.deliver(ctx, s.cfg.Logger, run) })
		defer stop()
	}
	for {
		s.watch(ctx)
		if ctx.Err() != nil || !lifetime.Await(ctx, s.wake) {
			return
		}
	}
}

// watch polls until the last listener has gone.
func (s *Service) watch(ctx context.Context) {
	s.watcher.position.Mesh.restartTimers()
	for pause := pollBackoff.First; s.hasListener(); pause = pollBackoff.Next(pause) {
		membersChanged := s.cfg.Cluster.Changed()
		busy, err := s.watcher.poll(ctx)
		if ctx.Err() != nil {
			return
		}
		s.noteFailure(err)
		if busy && err == nil {
			pause = pollBackoff.First
		}

		least := max(pollBackoff.First, pausePerMember*time.Duration(len(s.cfg.Cluster.Alive())))
		if !s.watchMembers(ctx, least, membersChanged) || !lifetime.Rest(ctx, pause-least, membersChanged) {
			return
		}
	}
}

// watchMembers checks the members at each change for some time, so that a short outage does not fall between two
// polls. It reports false if ctx is done.
func (s *Service) watchMembers(ctx context.Context, d time.Duration, changed <-chan struct{}) bool {
	limited, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for limited.Err() == nil && lifetime.Await(limited, changed) {
		changed = s.cfg.Cluster.Changed()
		_ = s.watcher.checkMesh(ctx) // the next poll tries again, and reports a failure
	}
	return ctx.Err() == nil
}

func (s *Service) hasListener() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Command != "" || s.followers > 0 || time.Now().Before(s.leaseEnd)
}

func (s *Service) noteFailure(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.failure == nil {
		s.cfg.Logger.Warn("cannot record events, so they are delayed", "error", err)
	}
	s.failure = err
}

// Follow calls each with some of the last events and then with new ones, until it fails or ctx is done.
func (s *Service) Follow(ctx context.Context, last int, each func(api.MeshEvent) error) error {
	if last < 0 {
		return fmt.Errorf("%w: the number of events must not be negative", api.ErrInput)
	}
	from := s.journal.startOfLast(last)
	s.addFollowers(1)
	defer s.addFollowers(-1)
	lifetime.Signal(s.wake)
	return s.journal.follow(ctx, from, each)
}

func (s *Service) addFollowers(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.followers += n
}

// Counts returns the sums of the events so far. The node then listens for a while, so that the next sums are current.
func (s *Service) Counts() api.EventCounts {
	s.mu.Lock()
	s.leaseEnd = time.Now().Add(countsLease)
	s.mu.Unlock()
	lifetime.Signal(s.wake)
	return s.journal.counts()
}

// Findings checks the delivery of events. It returns nothing unless the node has a command, or has just lost it.
func (s *Service) Findings() (out []api.Finding) {
	warn := func(text, hint string) {
		out = append(out, api.Finding{Check: "events", Level: checkup.Warn, Text: text, Hint: hint})
	}
	if s.lostCommand {
		warn(lostCommandText, "to keep it, set on-event in config.yaml; the next restart ends this warning either way")
	}
	if s.cfg.Command == "" {
		return out
	}

	s.mu.Lock()
	if s.failure != nil {
		warn("events are delayed, because they cannot be recorded: "+s.failure.Error(), "check this node's space with: meshnode df")
	}
	s.mu.Unlock()

	gaveUp, failure := s.journal.problems()
	if failure != nil {
		warn("the on-event command failed, and will be tried again: "+failure.Error(),
			"correct the command; a change of config.yaml needs a restart of the node")
	}
	if time.Since(gaveUp) < gaveUpNotice {
		warn("some events never reached the on-event command, most recently on "+gaveUp.Local().Format(time.DateTime),
			"the node's log has their IDs; list recent events with: meshnode events")
	}
	if len(out) == 0 {
		return []api.Finding{{Check: "events", Level: checkup.OK, Text: "the on-event command has no failures"}}
	}
	return out
}
