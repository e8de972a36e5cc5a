// Package drawn runs tests that draw their cases, in order to find the faults where two features meet.
//
// A seed gives a story (package story) whose jobs are written in a tiny language (package program). A player (package
// play) performs it through a driver, and a model (package model) checks what the users see. This package chooses the
// seeds, shrinks each story that fails, sets known failures apart, and counts the pairs of features that have met.
//
// It adds flags that begin with "drawn." to the test binary; CONTRIBUTING.md shows their use. [Suite.Run] plays several
// stories at once, each in a process of its own.
package drawn

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

var (
	seedsFlag   = flag.String("drawn.seeds", "1", "the seeds to play: N, FIRST-LAST, or FIRST- with -drawn.for")
	forFlag     = flag.Duration("drawn.for", 0, "start no seed after this time")
	storiesFlag = flag.String("drawn.stories", "", "play the files that match this pattern instead of seeds")
	knownFlag   = flag.Bool("drawn.known", false, "instead of seeds, check that each known failure still happens")
	outFlag     = flag.String("drawn.out", "", "the directory for failed stories and the table of pairs; default: a new one")
	shrinkFlag  = flag.Duration("drawn.shrink", 3*time.Minute, "how long to shrink each story that fails")
	atOnceFlag  = flag.Int("drawn.parallel", 2, "how many stories to play at once")
)

const (
	// knownFile lists the known failures, relative to the test's directory.
	knownFile = "testdata/drawn/known.txt"
	// maxReplays is how often a known failure may fail to happen before its entry is an error.
	maxReplays = 20
)

// Suite is the test of one driver.
type Suite struct {
	Driver story.Driver
	// Prepare, if set, is called once before any story. It returns variables for the processes that play them.
	Prepare func(t *testing.T) (env []string)
	// Start starts the nodes of a story, calls play, and stops them. It has its process to itself.
	Start func(t *testing.T, s story.Story, play func(play.Driver))
	// Without lists the options that this machine cannot play.
	Without []story.Word
}

type runner struct {
	Suite
	t     *testing.T
	ctx   context.Context // ends all stories
	env   []string
	known knownFailures
	tally tally
	out   func() string // the directory for results
}

// Run is the whole of a test function. It plays what the flags select.
func (s Suite) Run(t *testing.T) {
	if dir := os.Getenv(childVariable); dir != "" {
		s.serveChild(t, dir)
		return
	}

	t.Parallel()
	r := &runner{Suite: s, t: t, ctx: untilStopped(t), known: readKnown(t)}
	r.out = sync.OnceValue(r.makeOutDir)
	if s.Prepare != nil {
		r.env = s.Prepare(t)
	}
	if *outFlag != "" {
		r.out() // before the work that it is for
	}
	switch {
	case t.Failed():
	case *knownFlag && len(r.known) == 0:
		t.Errorf("%s lists no known failure", knownFile)
	case *knownFlag:
		inParallel(r.ctx, slices.Values(r.known), r.checkKnown)
	case *storiesFlag != "":
		r.playFiles(*storiesFlag)
	default:
		r.playSeeds()
	}
	if r.ctx.Err() != nil {
		t.Errorf("not all stories were played before an interrupt or -timeout: %v", context.Cause(r.ctx))
	}
}

func readKnown(t *testing.T) knownFailures {
	text, err := os.ReadFile(knownFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	known, err := parseKnown(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return known
}

func (r *runner) playSeeds() {
	seeds, err := parseSeeds(*seedsFlag, *forFlag)
	if err != nil {
		r.t.Fatal(err)
	}
	inParallel(r.ctx, seeds, func(seed uint64) {
		s := story.Draw(r.Driver, seed).Without(r.Without...)
		p := r.playInChild(s)
		known, unknown := r.classify(p.Failures)
		r.tally.add(seed, p.Report, known)
		if len(unknown) > 0 {
			r.reportFailure(fmt.Sprint(r.Driver, "-", seed), s, p, unknown[0].Rule)
		}
	})

	r.t.Log(r.tally.summary(r.Driver))
	if *outFlag != "" {
		r.t.Logf("the pairs are in %s", r.save(string(r.Driver)+"-pairs.txt", r.tally.pairs(r.Driver)))
	}
}

// parseSeeds returns the seeds of a range. With a limit, they end once that time has passed.
func parseSeeds(text string, limit time.Duration) (iter.Seq[uint64], error) {
	firstText, lastText, isRange := strings.Cut(text, "-")
	isOpen := isRange && lastText == "" && limit > 0
	if !isRange || isOpen {
		lastText = firstText
	}
	first, firstErr := strconv.ParseUint(firstText, 10, 64)
	last, lastErr := strconv.ParseUint(lastText, 10, 64)
	if firstErr != nil || lastErr != nil || last < first {
		return nil, fmt.Errorf("-drawn.seeds must be N, FIRST-LAST, or FIRST- with -drawn.for, but is %q", text)
	}

	return func(yield func(uint64) bool) {
		began := time.Now()
		for seed := first; isOpen || seed <= last; seed++ {
			isLate := limit > 0 && time.Since(began) > limit
			if isLate || !yield(seed) {
				return
			}
		}
	}, nil
}

// playFiles plays saved stories, and shows the steps of those that fail, or of all with -v. It leaves out those
// that need the other driver.
func (r *runner) playFiles(pattern string) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		r.t.Fatalf("%s: %v", pattern, err)
	}
	if len(paths) == 0 {
		r.t.Fatalf("no file matches %s", pattern)
	}
	inParallel(r.ctx, slices.Values(paths), func(path string) {
		text, err := os.ReadFile(path)
		var s story.Story
		if err == nil {
			s, err = parsePlayable(string(text))
		}
		if err != nil {
			r.t.Errorf("%s: %v", path, err)
			return
		}
		if !r.Driver.CanPlay(s) {
			r.t.Logf("%s needs the other driver", path)
			return
		}

		p := r.playInChild(s)
		known, unknown := r.classify(p.Failures)
		if testing.Verbose() || len(unknown) > 0 { // the steps of all stories would bury those of the one that fails
			r.t.Logf("%s has the known failures %q:\n%s", path, known, p.log)
		}
		for _, f := range unknown {
			r.t.Errorf("%s: %s", path, f)
		}
	})
}

// parsePlayable parses a story that was written or saved, and that some driver can play whole.
func parsePlayable(text string) (story.Story, error) {
	s, err := story.Parse(text)
	if err != nil {
		return nil, err
	}
	if !story.InMesh.CanPlay(s) && !story.InProject.CanPlay(s) {
		return nil, errors.New("no driver has all features of the story")
	}
	return s, s.CheckNames()
}

// checkKnown fails if an entry's story no longer shows it. Each story runs in virtual time if it can.
func (r *runner) checkKnown(k knownFailure) {
	if story.InMesh.CanPlay(k.story) != (r.Driver == story.InMesh) {
		return
	}
	for replay := 1; replay <= maxReplays; replay++ {
		if slices.ContainsFunc(r.playInChild(k.story).Failures, k.matches) {
			r.t.Logf("%s has happened in replay %d", k.name, replay)
			return
		}
		if r.ctx.Err() != nil {
			return
		}
	}
	r.t.Errorf("the known failure %s has not happened in %d replays: remove it from %s, and save its story as a regression test",
		k.name, maxReplays, knownFile)
}

// classify returns the names of the known failures, and the others.
func (r *runner) classify(failures []model.Failure) (known []string, unknown []model.Failure) {
	for _, f := range failures {
		if name := r.known.nameOf(f); name != "" {
			known = append(known, name)
		} else {
			unknown = append(unknown, f)
		}
	}
	return known, unknown
}

// reportFailure shrinks a story for as long as it has an unknown failure of the same rule, and saves it.
func (r *runner) reportFailure(name string, s story.Story, p played, rule model.Rule) {
	_, original := r.classify(p.Failures)
	began := time.Now()
	s = story.Shrink(s, func(candidate story.Story) bool {
		if time.Since(began) >= *shrinkFlag || candidate.CheckNames() != nil {
			return false
		}
		replay := r.playInChild(candidate)
		_, unknown := r.classify(replay.Failures)
		fails := slices.ContainsFunc(unknown, func(f model.Failure) bool { return f.Rule == rule })
		if fails {
			p = replay
		}
		return fails
	})

	_, unknown := r.classify(p.Failures)
	text := comments(unknown) + s.String()
	isShown := func(f model.Failure) bool { return f.Rule == rule }
	if others := slices.DeleteFunc(original, isShown); len(others) > 0 {
		text += "# Before it was shrunk, it also had:\n" + comments(others)
	}
	r.save(name+".log", p.log)
	path := r.save(name+".story", text)
	r.t.Errorf("%s fails:\n%s\nreplay it with: go test ./cmd/meshnode -v -run %s -drawn.stories %s", name, text, r.t.Name(), path)
}

// comments returns failures as the comments of a story.
func comments(failures []model.Failure) string {
	var b strings.Builder
	for _, f := range failures {
		fmt.Fprintf(&b, "# %s\n", strings.ReplaceAll(strings.TrimSpace(f.String()), "\n", "\n#   "))
	}
	return b.String()
}

func (r *runner) makeOutDir() string {
	dir := *outFlag
	var err error
	if dir == "" {
		dir, err = os.MkdirTemp("", "meshnode-drawn-")
	} else {
		err = os.MkdirAll(dir, 0o777)
	}
	if err != nil {
		r.t.Error(err)
	}
	return dir
}

// save writes a file that outlasts the test, and returns its path.
func (r *runner) save(name, text string) string {
	path := filepath.Join(r.out(), name)
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		r.t.Error(err)
	}
	return path
}

// inParallel calls do for each item, with as many calls at once as the flag says, until ctx ends.
func inParallel[T any](ctx context.Context, items iter.Seq[T], do func(T)) {
	queue := make(chan T)
	var workers sync.WaitGroup
	for range max(1, *atOnceFlag) {
		workers.Go(func() {
			for item := range queue {
				do(item)
			}
		})
	}
	for item := range items {
		if ctx.Err() != nil {
			break
		}
		queue <- item
	}
	close(queue)
	workers.Wait()
}
