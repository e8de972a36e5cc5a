package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/sorting"
	"github.com/meshnode/meshnode/internal/data/register"
	"github.com/meshnode/meshnode/protocol"
)

// Value is a key with its value. See [api.Value].
type Value = api.Value

// KV is the key-value store of a node's region. Keys have 1 to protocol.MaxEntryKey bytes, and
// values up to protocol.MaxEntryValue. Three nodes store each key, or all live ones if there are
// fewer.
//
// While the nodes agree on who is alive, the operations on one key are linearizable: a Get sees
// every Put that finished before it began, and of two CompareAndSwap calls from one value at most
// one succeeds. This survives the loss of any two replicas, one after the other. If more fail at
// once, or the second fails within the second or two before the first is replaced, the last writes
// may be lost. There are no transactions across keys.
//
// During a partition, or while a node that hung is considered dead, each side continues alone with
// the same guarantees. When the sides meet, the last writer wins, by its own clock. The other
// side's write is lost, even if it was a successful CompareAndSwap, so that is not a lock across a
// partition. All replicas converge within ten seconds.
//
// A key is reported as absent, and a listing succeeds, only on the word of a node that has a
// complete, though possibly stale, copy of the keys in question. In a region of up to 16 live
// storing nodes, each has one.
//
// Any method may fail with ErrUnreachable, in which case nothing was written. Methods that write
// may fail with ErrMaybe, in which case the write may or may not take effect.
type KV struct{ n *Node }

// KV returns the key-value store.
func (n *Node) KV() *KV { return &KV{n} }

// Registers returns the service for values that, unlike keys, stay linearizable in a partition.
func (n *Node) Registers() *register.Service { return n.registers }

func valueName(key string) (protocol.EntryName, error) {
	switch {
	case key == "":
		return protocol.EntryName{}, fmt.Errorf("%w: the key must not be empty", ErrInput)
	case len(key) > protocol.MaxEntryKey:
		return protocol.EntryName{}, fmt.Errorf("%w: a key of %d bytes, at most %d", ErrInput, len(key), protocol.MaxEntryKey)
	}
	return protocol.EntryName{Space: protocol.SpaceValues, Key: key}, nil
}

func valueBounded(value []byte) error {
	if len(value) > protocol.MaxEntryValue {
		return fmt.Errorf("%w: a value of %d bytes or more, at most %d: put it into a file (meshnode fs put) and keep its path or CID here",
			ErrInput, len(value), protocol.MaxEntryValue)
	}
	return nil
}

func valueOf(e *protocol.Entry) Value {
	return Value{Key: e.Key, Value: e.Value, At: time.UnixMicro(e.Stamp.At), By: e.Stamp.By, Deleted: e.Deleted}
}

// Get returns the value of a key. It fails with ErrNoKey, ErrInput and ErrUnreachable.
func (kv *KV) Get(ctx context.Context, key string) (Value, error) {
	name, err := valueName(key)
	if err != nil {
		return Value{}, err
	}
	e, err := kv.n.entries.Read(ctx, name)
	switch {
	case err != nil:
		return Value{}, fmt.Errorf("getting %q: %w", key, err)
	case e == nil || e.Deleted:
		return Value{}, fmt.Errorf("%w: %q", ErrNoKey, key)
	}
	return valueOf(e), nil
}

// Put sets the value of a key unconditionally. It fails with ErrInput, ErrUnreachable and ErrMaybe.
func (kv *KV) Put(ctx context.Context, key string, value []byte) (Value, error) {
	return kv.change(ctx, "putting", key, value, nil)
}

// Delete deletes a key. A missing key is not an error. Delete fails as Put does.
func (kv *KV) Delete(ctx context.Context, key string) error {
	_, err := kv.change(ctx, "deleting", key, nil, func(is *protocol.Entry) (*protocol.Entry, error) {
		if is == nil || is.Deleted {
			return nil, ErrNoKey
		}
		return &protocol.Entry{Deleted: true}, nil
	})
	if errors.Is(err, ErrNoKey) {
		return nil
	}
	return err
}

// CompareAndSwap sets a key to value if its current value is old. A nil old means that the key must
// not exist, and a nil value deletes it. On a mismatch, CompareAndSwap returns the current value
// and ErrChanged. It also fails as Put does.
func (kv *KV) CompareAndSwap(ctx context.Context, key string, old, value []byte) (Value, error) {
	var seen Value
	v, err := kv.change(ctx, "swapping", key, value, func(is *protocol.Entry) (*protocol.Entry, error) {
		seen = Value{Key: key, Deleted: true}
		if is != nil {
			seen = valueOf(is)
		}
		if seen.Deleted != (old == nil) || !bytes.Equal(seen.Value, old) {
			return nil, ErrChanged
		}
		return &protocol.Entry{Value: value, Deleted: value == nil}, nil
	})
	if errors.Is(err, ErrChanged) {
		return seen, err
	}
	return v, err
}

// change writes a key. A nil function stores value regardless of the current one.
func (kv *KV) change(ctx context.Context, doing, key string, value []byte, change func(*protocol.Entry) (*protocol.Entry, error)) (Value, error) {
	name, err := valueName(key)
	if err == nil {
		err = valueBounded(value)
	}
	if err != nil {
		return Value{}, err
	}
	var e *protocol.Entry
	if change == nil {
		e, err = kv.n.entries.Put(ctx, name, value)
	} else {
		e, err = kv.n.entries.Change(ctx, name, change)
	}
	if err != nil {
		return Value{}, fmt.Errorf("%s %q: %w", doing, key, err)
	}
	return valueOf(e), nil
}

// List returns the keys that begin with a prefix, in order. Each value was current at some moment
// during the call, but the list is not a snapshot. List fails with ErrUnreachable.
func (kv *KV) List(ctx context.Context, prefix string) ([]Value, error) {
	all, err := kv.n.entries.List(ctx, protocol.SpaceValues, prefix)
	if err != nil {
		return nil, fmt.Errorf("listing %q: %w", prefix, err)
	}
	var out []Value
	for _, e := range all {
		if !e.Deleted {
			out = append(out, valueOf(e))
		}
	}
	sorting.By(out, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
	return out, nil
}

// Watch calls each with the keys that begin with a prefix, and then with their changes, until ctx
// is canceled or each fails. It returns that error. The values of one key arrive in the order of
// their writes, but a value that was quickly replaced may be skipped.
func (kv *KV) Watch(ctx context.Context, prefix string, each func(Value) error) error {
	if err := kv.n.group.Err(); err != nil {
		return err
	}
	return kv.n.entries.Follow(ctx, protocol.SpaceValues, prefix, func(e *protocol.Entry) error { return each(valueOf(e)) })
}
