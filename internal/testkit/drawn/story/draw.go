package story

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

// Inputs is the number of Files with which a project begins.
const Inputs = 2

// Files are the names that programs and users touch.
var Files = []string{"in.txt", "cfg.txt", "out.txt", "sub/log.txt"}

// size holds the ranges from which a driver's stories are drawn. Real time is dearer than virtual time.
type size struct {
	nodes, episodes []int
	sleeps, idle    []time.Duration
}

var sizes = map[Driver]size{
	InMesh: {
		nodes:    []int{1, 1, 1, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5, 8},
		episodes: []int{2, 3, 4, 6},
		sleeps:   []time.Duration{time.Second, 3 * time.Second, 6 * time.Second, 12 * time.Second},
		idle:     []time.Duration{time.Second, 2 * time.Second, 5 * time.Second, 20 * time.Second, 90 * time.Second},
	},
	InProject: {
		nodes:    []int{3, 3, 4},
		episodes: []int{3, 4, 5},
		sleeps:   []time.Duration{time.Second, 2 * time.Second, 3 * time.Second},
		idle:     []time.Duration{time.Second, 2 * time.Second},
	},
}

// topics are groups of features that bear on one question. A seed favors one group, or none. It enables topicShare of
// those features, and fewer of the others.
var topics = [][]Word{
	nil,
	// Which version of a file counts?
	slices.Concat(
		[]Word{Project, After, Each, Edit, Delete, Rename, Fetch},
		stepWords(program.Read, program.Write, program.Append, program.Remove, program.Sleep),
	),
	// What does a retry get of a failed run?
	slices.Concat(
		[]Word{Project, Retry, Fixed, Replace, Resume, Fetch},
		stepWords(program.Read, program.Append, program.Checkpoint, program.Exit),
	),
	// What does a job get of an earlier one?
	slices.Concat(
		[]Word{Project, OwnCheckpoint, Array, Again, Fetch},
		stepWords(program.Read, program.Append, program.Checkpoint),
	),
	// What does an interrupted run leave?
	slices.Concat(
		[]Word{Return, Preemptible, Crowd, Cancel, Kill, Pause, Restart},
		stepWords(program.Read, program.Write, program.Append, program.Checkpoint, program.Sleep),
	),
	// When does a task run?
	slices.Concat([]Word{Call, Copies, Priority, Durable}, stepWords(program.Sleep)),
	// What does a task's failure mean?
	slices.Concat([]Word{Call, Array, Tries, Break, Durable, Nested}, stepWords(program.Sleep, program.Flaky)),
	// What happens while members come and go?
	slices.Concat(
		[]Word{Guest, Laptop, Far, Lite, Service, Call, Durable, Nested, ProjectAll, On, Watch, Stop, Kill, Cut, Join, Drain},
		stepWords(program.Print, program.Sleep),
	),
	// Which member may change a job?
	slices.Concat([]Word{Guest, Own, Service, Update, Schedule, Cancel, Discard, Kill, Join}, stepWords(program.Sleep)),
}

const topicShare = 0.9

// generator draws one story. It knows what it has drawn, but not what comes of it.
type generator struct {
	rand    *rand.Rand
	size    size
	topic   []Word
	enabled []Word
	files   []string // the Files that this story uses
	story   Story

	users   []string // the nodes at which users work; the first does most
	members []string
	late    []string // the nodes that have yet to join
	down    []string // the nodes that have yet to recover
	owned   []string // the nodes that have asked for a person
	named   int      // the number of job names so far
	jobs    []Op     // a sequel has the verb, options and steps of its first job here
}

// Draw returns the story of a seed. The seed first enables a random subset of the driver's features, because rare
// pairs hardly ever meet while all features compete for a story's few operations.
func Draw(d Driver, seed uint64) Story {
	g := &generator{rand: rand.New(rand.NewPCG(seed, uint64(len(d)))), size: sizes[d]}
	g.enable(slices.DeleteFunc(d.Features(), func(w Word) bool { return w == Window || slices.Contains(variations, w) }))
	g.drawFiles()
	g.drawNodes()
	for range g.users {
		if g.maybe(Own, 0.8) {
			g.add(g.drawOwner())
		}
	}

	for range pick(g, g.size.episodes) {
		g.drawEpisode()
	}
	if len(g.down) > 0 {
		g.maybeIdle(1)
	}
	if g.has(Expire) && g.chance(0.5) {
		g.add(Op{Verb: Expire, Target: "9600h"})
	}
	if slices.Contains(d.Features(), Window) {
		g.drawWindow(seed)
	}
	if slices.Contains(d.Features(), Durable) {
		g.drawVariations(seed)
	}
	g.drawRepetition(seed)
	return g.story
}

func (g *generator) enable(features []Word) {
	g.topic = pick(g, topics)
	density := pick(g, []float64{0.03, 0.1, 0.1, 0.4})
	if g.topic == nil {
		density = 0.6
	}
	for _, feature := range features {
		isFavored := slices.Contains(g.topic, feature) && g.chance(topicShare)
		if feature == Script || isFavored || g.chance(density) {
			g.enabled = append(g.enabled, feature)
		}
	}
}

// drawFiles chooses only a few files, so that operations often concern the same one. The first is an input.
func (g *generator) drawFiles() {
	g.files = []string{pick(g, Files[:Inputs])}
	for range pick(g, []int{0, 1, 1, 1, 2}) {
		g.files = append(g.files, pick(g, Files[1:]))
	}
}

func (g *generator) drawNodes() {
	count := pick(g, g.size.nodes)
	if !slices.ContainsFunc(slices.Concat(faults, []Word{Guest, Far, Lite, Own}), g.has) { // further nodes would only cost time
		count = min(count, g.size.nodes[0]+1)
	}
	for i := range count {
		op := g.drawNode(i)
		g.add(op)
		if op.Has(Late) {
			g.late = append(g.late, op.Target)
			continue
		}

		g.members = append(g.members, op.Target)
		if op.Has(Guest) {
			g.users = slices.Insert(g.users, 0, op.Target)
		} else if !op.Has(Release) {
			g.users = slices.Insert(g.users, g.rand.IntN(len(g.users)+1), op.Target)
		}
	}
}

func (g *generator) drawNode(i int) Op {
	op := Op{Verb: Node, Target: fmt.Sprint("n", i)}
	if i > 0 && g.maybe(Laptop, 0.4) {
		op = op.With(Laptop, "")
	}
	if i > 0 && g.maybe(Guest, 0.35) {
		return op.With(Guest, "")
	}

	if g.maybe(Slots, 0.6) {
		op = op.With(Slots, strconv.Itoa(2+g.rand.IntN(2)))
	}
	for _, option := range []Word{GPUs, Sandbox} {
		if g.maybe(option, 0.5) {
			op = op.With(option, "")
		}
	}
	if i == 0 {
		return op
	}

	for _, option := range []Word{Far, Lite} {
		if g.maybe(option, 0.4) {
			op = op.With(option, "")
		}
	}
	for _, option := range []Word{Quota, Release} {
		if g.maybe(option, 0.5) && !g.anyNodeHas(option) {
			op = op.With(option, "")
		}
	}
	if g.maybe(Join, 0.35) {
		op = op.With(Late, "")
	}
	return op
}

func (g *generator) maybeIdle(p float64) {
	if g.chance(p) {
		g.add(Op{Verb: Idle, Target: pick(g, g.size.idle).String()})
	}
}

func (g *generator) add(op Op) { g.story = append(g.story, op) }

func (g *generator) anyNodeHas(option Word) bool {
	return slices.ContainsFunc(g.story.Nodes(), func(node Op) bool { return node.Has(option) })
}

func (g *generator) has(feature Word) bool { return slices.Contains(g.enabled, feature) }

func (g *generator) chance(p float64) bool { return g.rand.Float64() < p }

// maybe is like chance for an enabled feature, and otherwise false.
func (g *generator) maybe(feature Word, p float64) bool { return g.has(feature) && g.chance(p) }

// pickEnabled returns one of the features that the seed has enabled, if there is any.
func (g *generator) pickEnabled(features []Word) (_ Word, ok bool) {
	features = slices.DeleteFunc(slices.Clone(features), func(w Word) bool { return !g.has(w) })
	if len(features) == 0 {
		return "", false
	}
	return pick(g, features), true
}

func pick[T any](g *generator, choices []T) T { return choices[g.rand.IntN(len(choices))] }
