package story

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
)

// Word is the verb of an operation, the name of an option, or the verb of a step.
type Word string

// Node declares a node, and these are its options. Without any, it is a server with all roles and one slot.
const (
	Node    Word = "node"
	Slots   Word = "slots"   // =N
	Laptop  Word = "laptop"  // it is portable
	Guest   Word = "guest"   // it only submits
	Far     Word = "far"     // it is in a second region
	GPUs    Word = "gpus"    // it has a GPU
	Quota   Word = "quota"   // its store is small
	Late    Word = "late"    // it is not a member until its Join
	Lite    Word = "lite"    // it has no feature, and so runs only Go functions
	Sandbox Word = "sandbox" // it confines commands
	Release Word = "release" // it runs the latest release, and no user works there
	Window  Word = "window"  // =N, on the first node: all nodes load only N jobs of each queue, and park the others

	Majority Word = "majority" // on the first node: all nodes have Config.Majority
)

// These verbs start a job. The target is the job's name, and the steps are its program.
const (
	Script   Word = "script"   // meshnode submit
	Service  Word = "service"  // with --replicas
	Schedule Word = "schedule" // with --cron
	Each     Word = "each"     // meshnode each
	Call     Word = "call"     // a job of a Go function
	Map      Word = "map"      // node.Map
	Crowd    Word = "crowd"    // a script for each slot of each worker, which preempts
	Again    Word = "again"    // submits the job Of once more; a script keeps its name in the mesh
	Retry    Word = "retry"    // meshnode job retry, or Job.Retry for a durable call, of the job Of, which may have been retried before
	Update   Word = "update"   // replaces the service Of
)

// The options of jobs. Most are the flags of the same name.
const (
	Project       Word = "project"
	ProjectAll    Word = "project-all"
	File          Word = "file"   // =FILE
	Return        Word = "return" // =FILE, or "."
	OwnCheckpoint Word = "own-checkpoint"
	Array         Word = "array"   // =N: the number of tasks
	AtOnce        Word = "at-once" // one task at a time
	After         Word = "after"   // =JOB
	Tries         Word = "tries"   // =N
	Priority      Word = "priority"
	Preemptible   Word = "preemptible"
	Cores         Word = "cores" // two for each task
	GPU           Word = "gpu"
	On            Word = "on" // =NODE
	Env           Word = "env"
	Timeout       Word = "timeout" // one that no run reaches
	Ranks         Word = "ranks"   // two
	Wait          Word = "wait"
	JSON          Word = "json"
	Stdin         Word = "stdin"  // every run fails unless it gets program.Input
	Copies        Word = "copies" // =N: that many equal jobs, one after the other; those of Each detach

	// Durable makes a call with package call. Its value is "plain", "keyed", or "delayed" by Delay. With Array,
	// it uses SubmitAll.
	Durable Word = "durable"
	// Backoff makes the first attempt of each item of a durable call fail, and puts Delay between its attempts. Its value
	// is "option" for call.Backoff, or "error" for call.RetryAfter.
	Backoff Word = "backoff"
	// Nested makes a Go function leave its script to a subtask, and wait for it. Its value is "map" or "job".
	Nested Word = "nested"

	Fixed   Word = "fixed"   // a retry gets the script without its failures
	Replace Word = "replace" // =FILE: the user edits it, and a retry gets it
	Resume  Word = "resume"
)

// Delay is that of a delayed call, and of a Backoff.
const Delay = 8 * time.Second

// What users do between jobs. The target is a file of their project, a job, a name or a duration.
const (
	Edit    Word = "edit"
	Delete  Word = "delete"
	Rename  Word = "rename" // To another file
	Export  Word = "export" // gives the variable a new value
	Fetch   Word = "fetch"  // meshnode job result --files .
	Watch   Word = "watch"  // meshnode job wait, in another terminal
	Cancel  Word = "cancel"
	Discard Word = "discard" // meshnode job rm
	Put     Word = "put"     // writes a file of the shared tree
	Trash   Word = "trash"   // removes such a file
	Restore Word = "restore" // brings it back
	Set     Word = "set"     // writes a key
	Own     Word = "own"     // the target node asks for a Person, and the user's node accepts it
	Backup  Word = "backup"  // meshnode backup, on the target node
	Collect Word = "collect" // meshnode gc, on the target node
	Expire  Word = "expire"  // after the story, all is removed, and the target time passes
	Await   Word = "await"   // waits until the job runs
	Idle    Word = "idle"    // waits
)

// What happens to the target node. Recover undoes all but the last four.
const (
	Kill    Word = "kill"
	Stop    Word = "stop" // it shuts down in order
	Freeze  Word = "freeze"
	Cut     Word = "cut"     // it loses its network
	Suspend Word = "suspend" // it sleeps
	Break   Word = "break"   // every program fails there
	Pause   Word = "pause"
	Restart Word = "restart" // meshnode restart --now
	Join    Word = "join"
	Drain   Word = "drain"
	Lose    Word = "lose" // it dies with its disk
	Recover Word = "recover"
)

// Shutdown is an option of Stop, which then calls Node.Shutdown instead of doing what meshnode stop does.
const Shutdown Word = "shutdown"

// Options that name the other parties of an operation.
const (
	By Word = "by" // =NODE, where the user works; default: the job's submitter, or the first node
	Of Word = "of" // =JOB
	To Word = "to" // =FILE

	Person Word = "person" // =NAME
)

// Driver names a way to play stories.
type Driver string

const (
	InMesh    Driver = "mesh"    // nodes in one process, in virtual time
	InProject Driver = "project" // real processes
)

// The features are the words that a seed may enable, and whose pairs are counted.
var (
	nodeOptions  = []Word{Slots, Laptop, Guest, Far, GPUs, Quota, Lite, Sandbox, Release, Window}
	jobKinds     = []Word{Script, Service, Schedule, Each, Call, Map, Crowd}
	sequels      = []Word{Again, Retry, Update}
	retryOptions = []Word{Fixed, Replace, Resume}
	funcOptions  = []Word{Durable, Nested}
	actions      = []Word{Edit, Delete, Rename, Export, Fetch, Watch, Cancel, Discard, Put, Trash, Restore, Set, Collect, Backup, Own, Expire}
	faults       = []Word{Kill, Stop, Freeze, Cut, Suspend, Break, Pause, Restart, Join, Drain, Lose}

	// variations are added to a finished story, so they take no part in the choice of its other features.
	variations = []Word{Backoff, Shutdown, Majority}

	jobOptions = []Word{
		Project, ProjectAll, File, Return, OwnCheckpoint, Array, AtOnce, After, Tries, Priority, Preemptible, Cores, GPU, On,
		Env, Timeout, Ranks, Wait, JSON, Copies, Stdin,
	}
	steps = stepWords(
		program.Read, program.Write, program.Append, program.Remove, program.Checkpoint, program.Print, program.Token,
		program.Sleep, program.Exit, program.Flaky,
	)
)

// lacks lists the features that a driver cannot play.
var lacks = map[Driver][]Word{
	InMesh: {Sandbox, Release, Restart},
	InProject: {
		Window, Far, GPUs, Quota, Lite, Service, Schedule, Call, Map, Update, GPU, Ranks, Copies, Word(program.Flaky),
		Durable, Nested, Backoff, Shutdown, Majority,
		Put, Trash, Restore, Set, Expire, Cut, Suspend, Break, Join, Drain, Lose,
	},
}

// takes lists the options and the steps that each kind of job can have.
var takes = map[Word][]Word{
	Script: slices.Concat(jobOptions, steps),
	Service: slices.Concat(
		[]Word{Project, ProjectAll, File, Return, Array, Tries, Preemptible, Cores, GPU, On, Env, Stdin},
		stepWords(program.Read, program.Print, program.Token, program.Sleep),
	),
	Schedule: slices.Concat(
		[]Word{Project, ProjectAll, File, Return, Array, Tries, Preemptible, Cores, GPU, On, Env, Wait, Stdin},
		steps,
	),
	Each: slices.Concat(
		[]Word{Project, ProjectAll, File, Return, Array, AtOnce, Tries, Priority, Cores, GPU, On, Env, Timeout},
		stepWords(program.Read, program.Write, program.Append, program.Remove, program.Print, program.Sleep, program.Exit),
	),
	Call: slices.Concat(
		[]Word{Array, Tries, Priority, Cores, GPU, On, Copies, Durable, Nested},
		stepWords(program.Sleep, program.Exit, program.Flaky),
	),
	Map:   slices.Concat([]Word{Array, Nested}, stepWords(program.Sleep)),
	Crowd: stepWords(program.Sleep),
}

// exclusive lists the options that no operation has together, although the product has no conflict between them.
var exclusive = [][2]Word{
	{Project, ProjectAll}, {Copies, Wait}, {Copies, Array}, {Copies, AtOnce}, {Copies, Ranks},
	{Nested, Backoff}, {Nested, Cores}, {Nested, GPU}, {Nested, On},
}

// conflicts lists the words that the manual says cannot be combined.
var conflicts = [][2]Word{
	{Wait, JSON}, {Preemptible, Ranks}, {Schedule, Wait}, {Schedule, Array},
	{Service, Array}, {Service, Return}, {Service, Tries}, {Service, Preemptible},
}

// HasConflict reports whether the command line must refuse an operation.
func (o Op) HasConflict() bool {
	lacksArray := o.Verb == Script && o.Has(AtOnce) && !o.Has(Array)
	return lacksArray || hasBoth(o.Words(), conflicts)
}

func hasBoth(words []Word, pairs [][2]Word) bool {
	return slices.ContainsFunc(pairs, func(p [2]Word) bool {
		return slices.Contains(words, p[0]) && slices.Contains(words, p[1])
	})
}

// Features returns the features of a driver.
func (d Driver) Features() []Word {
	all := slices.Concat(nodeOptions, jobKinds, sequels, jobOptions, funcOptions, retryOptions, steps, actions, faults, variations)
	return slices.DeleteFunc(all, func(w Word) bool { return slices.Contains(lacks[d], w) })
}

// CanPlay reports whether a driver has all features of a story.
func (d Driver) CanPlay(s Story) bool {
	isLacking := func(w Word) bool { return slices.Contains(lacks[d], w) }
	return !slices.ContainsFunc(s, func(op Op) bool { return slices.ContainsFunc(op.Words(), isLacking) })
}

// IsFault reports whether a verb happens to a node.
func (w Word) IsFault() bool { return slices.Contains(faults, w) }

func isKnown(w Word) bool {
	others := []Word{Word(program.Pass), Node, Late, Await, Idle, Recover, By, Of, To, Person}
	return slices.Contains(slices.Concat(InMesh.Features(), InProject.Features(), others), w)
}

func stepWords(verbs ...program.Verb) (words []Word) {
	for _, verb := range verbs {
		words = append(words, Word(verb))
	}
	return words
}
