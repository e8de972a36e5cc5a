package call

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/protocol"
)

// maxKey bounds the bytes of a key.
const maxKey = 4 << 10

// Option modifies Func.Submit, Func.SubmitAll, Func.Map or Put. One that does not apply there is refused with api.ErrInput.
type Option struct {
	name    string
	uses    use
	problem string // what is wrong with its argument, if anything
	apply   func(*settings)
}

// use is a set of the operations that take options.
type use uint8

const (
	forSubmit use = 1 << iota
	forMap
	forPut
)

var useNames = map[use]string{forSubmit: "Submit", forMap: "Map", forPut: "Put"}

// settings are what options have chosen.
type settings struct {
	durable.Options
	keep    time.Duration
	partial bool
}

// settingsOf checks the common arguments of an operation, and applies its options.
func settingsOf(n Host, operation use, options []Option) (settings, error) {
	s := settings{Tries: mapfunc.DefaultTries}
	if n == nil {
		return s, errNoHost
	}
	for _, o := range options {
		switch {
		case o.apply == nil:
		case o.uses&operation == 0:
			return s, fmt.Errorf("%w: %s does not take the option %s", api.ErrInput, useNames[operation], o.name)
		case o.problem != "":
			return s, fmt.Errorf("%w: the argument of %s %s", api.ErrInput, o.name, o.problem)
		default:
			o.apply(&s)
		}
	}
	return s, nil
}

var errNoHost = fmt.Errorf("%w: the node is nil; call.Node returns one only for the context of a running function", api.ErrInput)

// must records a problem unless the option's argument is valid.
func (o Option) must(isValid bool, format string, args ...any) Option {
	if !isValid {
		o.problem = "must " + fmt.Sprintf(format, args...)
	}
	return o
}

// Tries sets how often a call is made while its function fails. The default is 3. The delay between attempts doubles
// from 100 ms to 30 s unless Backoff says otherwise, and each prefers another node. A run that is lost with its node is no
// attempt.
func Tries(n int) Option {
	o := Option{name: "Tries", uses: forSubmit | forMap, apply: func(s *settings) { s.Tries = n }}
	return o.must(1 <= n && n <= protocol.MaxRetries, "be from 1 to %d, not %d", protocol.MaxRetries, n)
}

// Backoff sets the delay between the attempts of a job, which doubles from first up to limit. For example, with
// Backoff(time.Minute, 6*time.Hour) and Tries(20), a call outlasts an outage of nearly three days. A call that waits is a
// record on disk. No attempt is made that would start after the job's seven days.
func Backoff(first, limit time.Duration) Option {
	o := Option{name: "Backoff", uses: forSubmit, apply: func(s *settings) { s.Backoff = protocol.Backoff{First: first, Max: limit} }}
	isValid := 0 < first && first <= limit && limit <= durable.RunFor
	return o.must(isValid, "be a positive delay and a limit from that to %v, not %v and %v", durable.RunFor, first, limit)
}

// Priority puts a job ahead of all waiting jobs with a lower one, however long those have waited. It is from -100 to
// 100. The default is 0, or inside a function the priority of that function's job.
func Priority(p int) Option {
	o := Option{name: "Priority", uses: forSubmit, apply: func(s *settings) { s.Queue, s.Priority = protocol.ByPriority, p }}
	return o.must(-protocol.MaxPriority <= p && p <= protocol.MaxPriority, "be from -%[1]d to %[1]d, not %[2]d", protocol.MaxPriority, p)
}

// Key makes all calls with the same key one job, for as long as that job is kept and however it ends. The first call's
// item and options count. A key belongs to the node's region, and to the function's name without its version. It needs
// a majority of the region's voters, as the keys of node.KV do.
func Key(key string) Option {
	o := Option{name: "Key", uses: forSubmit, apply: func(s *settings) { s.Key = key }}
	return o.must(key != "" && len(key) <= maxKey, "have 1 to %d bytes, not %d", maxKey, len(key))
}

// After delays the start of a job. A delay that is not positive has no effect.
func After(delay time.Duration) Option {
	o := Option{name: "After", uses: forSubmit, apply: func(s *settings) { s.After = max(0, delay) }}
	const longest = protocol.MaxLife - durable.RunFor - durable.KeepFor
	return o.must(delay <= longest, "be at most %d days", longest/(24*time.Hour))
}

// Timeout limits one attempt, including its waits for subtasks. After it, the function's context is canceled and the
// attempt fails. The default is an hour for a job, and no limit for Map.
func Timeout(d time.Duration) Option {
	o := Option{name: "Timeout", uses: forSubmit | forMap, apply: func(s *settings) { s.Timeout = d }}
	return o.must(d > 0 && d <= durable.RunFor, "be positive and at most %v, not %v", durable.RunFor, d)
}

// Require names what a call needs from its node, such as labels, memory or a GPU.
func Require(r protocol.Require) Option {
	return Option{name: "Require", uses: forSubmit | forMap, apply: func(s *settings) { s.Require = r }}
}

// Partial makes a map go on after an item has failed. It then returns Errors along with the other values.
func Partial() Option {
	return Option{name: "Partial", uses: forMap, apply: func(s *settings) { s.partial = true }}
}

// Keep sets how long Put keeps a value. The default is 14 days, which covers a call that is submitted at once.
func Keep(d time.Duration) Option {
	o := Option{name: "Keep", uses: forPut, apply: func(s *settings) { s.keep = d }}
	return o.must(d > 0, "be positive, not %v", d)
}
