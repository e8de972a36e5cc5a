package consensus

import (
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// An operation asks all members for a newer epoch if no majority has responded after firstSearch,
	// and again at each searchInterval.
	firstSearch    = 300 * time.Millisecond
	searchInterval = 2 * time.Second
)

// These errors make an access keep the current entry, and write it back unless a majority has it.
var (
	errSealed  = errors.New("the epoch is sealed")
	errApplied = errors.New("the swap took effect in an earlier epoch")
)

var errOvertaken = fmt.Errorf("%w: the register changed while its replicas were replaced", api.ErrMaybe)

// Operation is a Machine that reads or swaps a register. It starts in any epoch that has existed, and
// follows the register from there. A node must run only one at a time for each register.
type Operation struct {
	env      Env
	proposer *proposer
	searchAt time.Time

	old, version string // version is "" for a read
	value        []byte
	proposed     bool // whether a replica may have accepted the new version
	inDoubt      bool // whether it may have done so in an earlier epoch

	ended bool
	err   error
}

// NewRead returns an Operation that reads a register.
func NewRead(env Env, c Config) *Operation { return NewSwap(env, c, "", "", nil) }

// NewSwap returns an Operation that stores a value if the register has the version old. The new version
// must never have been used.
func NewSwap(env Env, c Config, old, version string, value []byte) *Operation {
	o := &Operation{env: env, old: old, version: version, value: value}
	o.enter(c)
	return o
}

// Ended reports whether the operation has finished.
func (o *Operation) Ended() bool { return o.ended }

// Config returns the newest epoch that the operation has found.
func (o *Operation) Config() Config { return o.proposer.config }

// Result returns the version and the value that were read or stored. The error is ErrDeleted,
// api.ErrUnreachable, api.ErrChanged or api.ErrMaybe.
func (o *Operation) Result() (version string, value []byte, err error) {
	if o.err != nil {
		return "", nil, o.err
	}
	return o.version, o.value, nil
}

func (o *Operation) isSwap() bool { return o.version != "" }

func (o *Operation) enter(c Config) {
	o.inDoubt = o.proposed
	o.searchAt = time.Time{}
	if !o.isSwap() {
		o.proposer = newProposer(o.env, c, "", nil)
		return
	}
	o.proposer = newProposer(o.env, c, o.old, o.change)
}

func (o *Operation) change(current *protocol.Entry) (*protocol.Entry, error) {
	switch found := contentOf(current); {
	case successor(current) != nil:
		return nil, errSealed
	case found == o.old:
		o.proposed = true
		o.proposer.values[o.version] = o.value
		return &protocol.Entry{Value: []byte(o.version)}, nil
	case found == o.version:
		return nil, errApplied
	case o.inDoubt: // an entry's history does not reach back into earlier epochs
		return nil, errOvertaken
	}
	return nil, api.ErrChanged
}

// Tick starts the operation, and handles retries and timeouts.
func (o *Operation) Tick(now time.Time) []*Call {
	if o.ended {
		return nil
	}
	if o.searchAt.IsZero() {
		o.searchAt = now.Add(firstSearch)
	}
	calls := o.proposer.tick(now)
	if !now.Before(o.searchAt) && !o.Config().IsMajority(o.proposer.responses.count((*Response).votes)) {
		o.searchAt = now.Add(searchInterval)
		calls = append(calls, &Call{To: Members, Request: &Request{Op: OpLocate, Token: o.env.Token, Config: new(o.Config())}})
	}
	return o.proceed(now, calls)
}

// Answered handles the response to a Call.
func (o *Operation) Answered(now time.Time, c *Call, r *Response) []*Call {
	if o.ended {
		return nil
	}
	if newer := r.Newer(o.Config()); newer.Epoch > o.Config().Epoch {
		o.enter(newer)
		return o.Tick(now)
	}
	return o.proceed(now, o.proposer.answered(now, c, r))
}

// proceed returns calls while the access runs. It then ends the operation, or follows a seal.
func (o *Operation) proceed(now time.Time, calls []*Call) []*Call {
	if o.proposer.isDeleted() {
		return o.end(ErrDeleted)
	}
	if !o.proposer.access.Ended() {
		return calls
	}
	entry, err := o.proposer.access.Result()
	next := successor(entry)
	switch {
	case o.isSwap() && (err == nil || errors.Is(err, errApplied)):
		return o.end(nil)
	case next != nil: // the next epoch may already have a later value
		o.enter(*next)
		return o.Tick(now)
	case o.inDoubt && errors.Is(err, scheduler.ErrNotReached):
		return o.end(fmt.Errorf("%w: %s", api.ErrMaybe, err.Error()))
	case err == nil:
		o.version = contentOf(entry)
		o.value = o.proposer.valueOf(entry)
	}
	return o.end(err)
}

func (o *Operation) end(err error) []*Call {
	o.ended, o.err = true, err
	return nil
}
