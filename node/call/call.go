package call

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// Host is a node in this program: a *node.Node or a *lite.Node.
type Host = core.Host

// Func is a function that any node which has registered it can run.
type Func[In, Out any] struct {
	name string
	run  api.Func
}

// Define returns a function with a name and a version, such as "render@1". Give it a new version when its types or its
// results change. Define panics if the version is missing.
func Define[In, Out any](name string, f func(context.Context, In) (Out, error)) *Func[In, Out] {
	if base, version, _ := strings.Cut(name, "@"); base == "" || version == "" || len(name) > protocol.MaxName {
		panic(fmt.Sprintf("call.Define: %q must be a short name with a version, such as %q", name, cmp.Or(base, "render")+"@1"))
	}
	return &Func[In, Out]{name: name, run: mapfunc.AdaptExactly(f)}
}

// Name returns the function's name with its version.
func (f *Func[In, Out]) Name() string { return f.name }

// Definition is a *Func of any types.
type Definition interface {
	Name() string
	adapted() api.Func
}

func (f *Func[In, Out]) adapted() api.Func { return f.run }

// Funcs returns the value of a node's Config.Funcs. A node runs only the versions that it lists, so keep listing an old
// one until its calls have ended. Funcs panics if two functions have the same name and version.
func Funcs(definitions ...Definition) map[string]api.Func {
	funcs := map[string]api.Func{}
	for _, d := range definitions {
		if funcs[d.Name()] != nil {
			panic(fmt.Sprintf("call.Funcs: two functions are named %q", d.Name()))
		}
		funcs[d.Name()] = d.adapted()
	}
	return funcs
}

// Map calls the function with each item, on the nodes that have it, and returns the values in the order of the items.
// It uses other regions if its own is busy. It is much faster than Submit, because it stores nothing: the calls outlive
// any other node, but end with ctx and with n.
//
// Items travel in chunks. The first chunks have one item, and later ones are sized by the time that items have taken. A
// worker returns the rest of a chunk after 100 ms, so other work and a failure wait for about one item.
//
// Map takes the options Tries, Timeout, Require and Partial. Without the last, the first item that has used up its tries
// ends the map with an *Error. Map also fails with api.ErrInput and api.ErrNoCapableNode.
func (f *Func[In, Out]) Map(ctx context.Context, n Host, items []In, options ...Option) ([]Out, error) {
	s, err := settingsOf(n, forMap, options)
	if err != nil {
		return nil, err
	}
	return mapfunc.Map[In, Out](ctx, core.Of(n).Maps, f.name, items, mapfunc.Options{
		Limit: s.Timeout, Partial: s.partial, Format: value.Exact, Tries: s.Tries, Require: s.Require,
	})
}

// Errors of calls. Each *Error also matches api.ErrJobFailed.
type (
	// Error is the last failure of a call or of an item: its text, its node and its log. See [api.ItemError].
	Error = api.ItemError
	// Errors lists the failed items of SubmitAll, or of a map with the option Partial. See [api.ItemErrors].
	Errors = api.ItemErrors
	// ConflictError names the nodes that have different values of a call; see Job.Choose and [api.ConflictError].
	ConflictError = api.ConflictError
)

// ErrCanceled is the error of Job.Wait for a job that was canceled. It wraps api.ErrJobFailed.
var ErrCanceled = cause.Reword(api.ErrJobFailed, "the call was canceled")

// Permanent marks an error of a function, after which its call gets no further attempt. It returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return cause.Mark(err, task.ErrPermanent)
}

// RetryAfter marks an error of a function, after which the next attempt of its job waits for the given time instead of its
// Backoff. For example, a function may return the delay that a server has asked for. The failure still counts as an
// attempt. RetryAfter returns nil for nil, and has no effect in Map.
func RetryAfter(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &task.DelayedError{Delay: max(delay, time.Nanosecond), Err: err}
}
