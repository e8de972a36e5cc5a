package scheduler

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// traceFile serves a change that must not alter any decision: the files of two commits must then be equal.
var traceFile = flag.String("traces", "", "write a digest of every simulation to this file")

// trace is a digest of what has happened in one simulation. It must be the same in every run of a seed.
// A nil trace records nothing.
type trace struct {
	name   string
	events int
	sum    uint64
}

var traces struct {
	sync.Mutex
	all []*trace
}

// newTrace returns the trace of a scenario, or nil if none is wanted.
func newTrace(c scenario) *trace {
	if !c.tracing && *traceFile == "" {
		return nil
	}
	t := &trace{name: fmt.Sprintf("%q seed=%d", c.class, c.seed)}
	traces.Lock()
	defer traces.Unlock()
	traces.all = append(traces.all, t)
	return t
}

// writeTraces writes a line for each simulation, in an order that does not depend on the tests' timing.
func writeTraces() error {
	if *traceFile == "" {
		return nil
	}
	var lines []string
	for _, t := range traces.all {
		lines = append(lines, fmt.Sprintf("%s events=%d %016x\n", t.name, t.events, t.sum))
	}
	slices.Sort(lines)
	return os.WriteFile(*traceFile, []byte(strings.Join(lines, "")), 0o644)
}

// note adds an event to the trace.
func (s *sim) note(parts ...any) {
	if s.trace == nil {
		return
	}
	s.trace.events++
	s.trace.sum = digest(mix(s.trace.sum, uint64(s.now.UnixNano())), reflect.ValueOf(parts))
}

// noteEffect adds an effect that a node performs.
func (s *sim) noteEffect(on peer.ID, e Effect) {
	if s.trace != nil { // the arguments of note are allocated even without a trace
		s.note(on, e)
	}
}

// noteState adds what a coordinator would tell its node and its users.
func (s *sim) noteState(st *Steward, now time.Time) {
	if s.trace != nil {
		s.note(st.State(now), st.Resting(), st.Dormant())
	}
}

func mix(sum, x uint64) uint64 { return (sum ^ x ^ sum>>29) * 0x9e3779b97f4a7c15 }

// digest adds a value to a sum. It ignores addresses, the order of maps, the packages of types and the fields
// that are zero, so adding or removing a field that no scenario sets changes no trace.
func digest(sum uint64, v reflect.Value) uint64 {
	switch kind := v.Kind(); {
	case !v.IsValid() || v.IsZero():
	case v.Type() == reflect.TypeFor[time.Time]():
		sum = mix(sum, uint64(v.Interface().(time.Time).UnixNano()))
	case v.CanInt():
		sum = mix(sum, uint64(v.Int()))
	case v.CanUint():
		sum = mix(sum, v.Uint())
	case kind == reflect.Pointer || kind == reflect.Interface:
		sum = digest(digestText(sum, v.Elem().Type().Name()), v.Elem())
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); !field.IsZero() && field.CanInterface() {
				sum = digest(digestText(sum, v.Type().Field(i).Name), field)
			}
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			sum = digest(mix(sum, 1), v.Index(i))
		}
	case kind == reflect.Map:
		entries := uint64(0)
		for key, value := range v.Seq2() {
			entries += digest(digest(1, key), value)
		}
		sum = mix(sum, entries)
	case kind == reflect.String:
		sum = digestText(sum, v.String())
	default:
		sum = digestText(sum, fmt.Sprint(v))
	}
	return sum
}

func digestText(sum uint64, text string) uint64 {
	for i := range len(text) {
		sum = mix(sum, uint64(text[i]))
	}
	return sum
}
