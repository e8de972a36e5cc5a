// Package drawn runs tests that draw their cases, in order to find the faults where two features meet.
//
// A seed gives a story (package story) whose jobs are written in a tiny language (package program). A player (package
// play) performs it through a driver, and a model (package model) checks what the users see. This package chooses the
// seeds, shrinks each story that fails, and counts the pairs of features that have met.
//
// It adds flags that begin with "drawn." to the test binary; CONTRIBUTING.md shows their use. [Suite.Run] plays several
// stories at once, each in a process of its own.
package drawn

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math"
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
	seedsFlag   = flag.String("drawn.seeds", "1", "the seeds to play, with commas: N, FIRST-LAST, or FIRST- with -drawn.for")
	forFlag     = flag.Duration("drawn.for", 0, "start no seed after this time")
	storiesFlag = flag.String("drawn.stories", "", "play the files that match this pattern instead of seeds")
	outFlag     = flag.String("drawn.out", "", "the directory for failed stories and the table of pairs; default: a new one")
	shrinkFlag  = flag.Duration("drawn.shrink", 3*time.Minute, "how long to shrink each story that fails")
	atOnceFlag  = flag.Int("drawn.parallel", 2, "how many stories to play at once")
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
	r := &runner{Suite: s, t: t, ctx: untilStopped(t)}
	r.out = sync.OnceValue(r.makeOutDir)
	if s.Prepare != nil {
		r.env = s.Prepare(t)
	}
	if *outFlag != "" {
		r.out() // before the work that it is for
	}
	switch {
	case t.Failed():
	case *storiesFlag != "":
		r.playFiles(*storiesFlag)
	default:
		r.playSeeds()
	}
	if r.ctx.Err() != nil {
		t.Errorf("not all stories were played before an interrupt or -timeout: %v", context.Cause(r.ctx))
	}
}

func (r *runner) playSeeds() {
	seeds, err := parseSeeds(*seedsFlag, *forFlag)
	if err != nil {
		r.t.Fatal(err)
	}
	inParallel(r.ctx, seeds, func(seed uint64) {
		s := story.Draw(r.Driver, seed).Without(r.Without...)
		p := r.playInChild(s)
		r.tally.add(p.Report)
		if len(p.Failures) > 0 {
			r.reportFailure(fmt.Sprint(r.Driver, "-", seed), s, p, p.Failures[0].Rule)
		}
	})

	r.t.Log(r.tally.summary(r.Driver))
	if *outFlag != "" {
		r.t.Logf("the pairs are in %s", r.save(string(r.Driver)+"-pairs.txt", r.tally.pairs(r.Driver)))
	}
}

// parseSeeds returns the seeds of a list of ranges, such as "2,8-10". With a limit, they end once that time has passed.
func parseSeeds(text string, limit time.Duration) (iter.Seq[uint64], error) {
	var ranges []seedRange
	for part := range strings.SplitSeq(text, ",") {
		r, ok := parseRange(part, limit > 0)
		if !ok {
			return nil, fmt.Errorf("-drawn.seeds must list N, FIRST-LAST, or FIRST- with -drawn.for, but is %q", text)
		}
		ranges = append(ranges, r)
	}

	return func(yield func(uint64) bool) {
		began := time.Now()
		for _, r := range ranges {
			for seed := r.first; seed <= r.last; seed++ {
				isLate := limit > 0 && time.Since(began) > limit
				if isLate || !yield(seed) {
					return
				}
			}
		}
	}, nil
}

// seedRange includes both of its ends.
type seedRange struct{ first, last uint64 }

func parseRange(text string, mayBeOpen bool) (r seedRange, ok bool) {
	firstText, lastText, isRange := strings.Cut(text, "-")
	first, err := strconv.ParseUint(firstText, 10, 63)
	switch {
	case err != nil:
		return seedRange{}, false
	case !isRange:
		return seedRange{first, first}, true
	case lastText == "":
		return seedRange{first, math.MaxInt64}, mayBeOpen
	}
	last, err := strconv.ParseUint(lastText, 10, 63)
	return seedRange{first, last}, err == nil && first <= last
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
		if testing.Verbose() || len(p.Failures) > 0 { // the steps of all stories would bury those of the one that fails
			r.t.Logf("%s:\n%s", path, p.log)
		}
		for _, f := range p.Failures {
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

// reportFailure shrinks a story for as long as it has a failure of the same rule, and saves it.
func (r *runner) reportFailure(name string, s story.Story, p played, rule model.Rule) {
	original := slices.Clone(p.Failures)
	began := time.Now()
	s = story.Shrink(s, func(candidate story.Story) bool {
		if time.Since(began) >= *shrinkFlag || candidate.CheckNames() != nil {
			return false
		}
		replay := r.playInChild(candidate)
		fails := slices.ContainsFunc(replay.Failures, func(f model.Failure) bool { return f.Rule == rule })
		if fails {
			p = replay
		}
		return fails
	})

	text := comments(p.Failures) + s.String()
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
