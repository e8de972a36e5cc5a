// Package kv offers the keys of a region as a key-value store. The comment of node.KV states its guarantees.
package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/protocol"
)

// Store is the key-value store of a node's region. It is safe for concurrent use.
type Store struct{ keys *keystore.Store }

// New returns the Store of a node.
func New(keys *keystore.Store) *Store { return &Store{keys} }

func valueName(key string) (protocol.EntryName, error) {
	switch {
	case key == "":
		return protocol.EntryName{}, fmt.Errorf("%w: the key must not be empty", api.ErrInput)
	case len(key) > protocol.MaxEntryKey:
		return protocol.EntryName{}, fmt.Errorf("%w: a key of %d bytes, at most %d", api.ErrInput, len(key), protocol.MaxEntryKey)
	}
	return protocol.EntryName{Space: protocol.SpaceValues, Key: key}, nil
}

func valueBounded(value []byte) error {
	if len(value) > protocol.MaxEntryValue {
		return fmt.Errorf("%w: a value of %d bytes or more, at most %d: put it into a file (meshnode fs put) and keep its path or CID here",
			api.ErrInput, len(value), protocol.MaxEntryValue)
	}
	return nil
}

// Get returns the value of a key. It fails with api.ErrNoKey, api.ErrInput and api.ErrUnreachable.
func (s *Store) Get(ctx context.Context, key string) (api.Value, error) {
	name, err := valueName(key)
	if err != nil {
		return api.Value{}, err
	}
	e, err := s.keys.Read(ctx, name)
	switch {
	case err != nil:
		return api.Value{}, fmt.Errorf("getting %q: %w", key, err)
	case e == nil || e.Deleted:
		return api.Value{}, fmt.Errorf("%w: %q", api.ErrNoKey, key)
	}
	return keystore.ValueOf(e), nil
}

// Put sets the value of a key unconditionally. It fails with api.ErrInput, api.ErrUnreachable and api.ErrMaybe.
func (s *Store) Put(ctx context.Context, key string, value []byte) (api.Value, error) {
	return s.change(ctx, "putting", key, value, nil)
}

// Delete deletes a key. A missing key is not an error. Delete fails as Put does.
func (s *Store) Delete(ctx context.Context, key string) error {
	_, err := s.change(ctx, "deleting", key, nil, func(is *protocol.Entry) (*protocol.Entry, error) {
		if is == nil || is.Deleted {
			return nil, api.ErrNoKey
		}
		return &protocol.Entry{Deleted: true}, nil
	})
	if errors.Is(err, api.ErrNoKey) {
		return nil
	}
	return err
}

// CompareAndSwap sets a key to value if its current value is old. A nil old means that the key must
// not exist, and a nil value deletes it. On a mismatch, CompareAndSwap returns the current value
// and api.ErrChanged. It also fails as Put does.
func (s *Store) CompareAndSwap(ctx context.Context, key string, old, value []byte) (api.Value, error) {
	var seen api.Value
	v, err := s.change(ctx, "swapping", key, value, func(is *protocol.Entry) (*protocol.Entry, error) {
		seen = api.Value{Key: key, Deleted: true}
		if is != nil {
			seen = keystore.ValueOf(is)
		}
		if seen.Deleted != (old == nil) || !bytes.Equal(seen.Value, old) {
			return nil, api.ErrChanged
		}
		return &protocol.Entry{Value: value, Deleted: value == nil}, nil
	})
	if errors.Is(err, api.ErrChanged) {
		return seen, err
	}
	return v, err
}

// change writes a key. A nil function stores value regardless of the current one.
func (s *Store) change(ctx context.Context, doing, key string, value []byte, change func(*protocol.Entry) (*protocol.Entry, error)) (api.Value, error) {
	name, err := valueName(key)
	if err == nil {
		err = valueBounded(value)
	}
	if err != nil {
		return api.Value{}, err
	}
	var e *protocol.Entry
	if change == nil {
		e, err = s.keys.Put(ctx, name, value)
	} else {
		e, err = s.keys.Change(ctx, name, change)
	}
	if err != nil {
		return api.Value{}, fmt.Errorf("%s %q: %w", doing, key, err)
	}
	return keystore.ValueOf(e), nil
}

// List returns the keys that begin with a prefix, in order. Each value was current at some moment
// during the call, but the list is not a snapshot. List fails with api.ErrUnreachable.
func (s *Store) List(ctx context.Context, prefix string) ([]api.Value, error) {
	all, err := s.keys.List(ctx, prefix)
	if err != nil {
		return nil, fmt.Errorf("listing %q: %w", prefix, err)
	}
	var out []api.Value
	for _, e := range all {
		out = append(out, keystore.ValueOf(e))
	}
	return out, nil
}

// Watch calls each with the keys that begin with a prefix, and then with their changes, until ctx
// is canceled or each fails. It returns that error. The values of one key arrive in the order of
// their writes, but a value that was quickly replaced may be skipped.
func (s *Store) Watch(ctx context.Context, prefix string, each func(api.Value) error) error {
	return s.keys.Watch(ctx, prefix, func(e *protocol.Entry) error { return each(keystore.ValueOf(e)) })
}
