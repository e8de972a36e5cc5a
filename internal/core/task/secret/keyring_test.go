package secret

import (
	"errors"
	"io/fs"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// memoryRecords implements Records.
type memoryRecords map[string][]byte

func (r memoryRecords) GetMeta(key string) ([]byte, error) {
	if r[key] == nil {
		return nil, fs.ErrNotExist
	}
	return r[key], nil
}

func (r memoryRecords) PutMeta(key string, value []byte) error { r[key] = value; return nil }
func (r memoryRecords) DeleteMeta(key string) error            { delete(r, key); return nil }
func (r memoryRecords) SyncMeta() error                        { return nil }

func (r memoryRecords) ListMeta(_ string, fn func(string, []byte) error) (err error) {
	for key, value := range r {
		err = errors.Join(err, fn(key, value))
	}
	return err
}

func newKeyring(t *testing.T) *Keyring {
	key, id := newNode(t)
	return NewKeyring(key, id, memoryRecords{})
}

// sealFollowing returns a job whose variables follow it, and its envelope.
func sealFollowing(t *testing.T, submitter, worker *Keyring, env ...string) (*protocol.Manifest, []byte) {
	t.Helper()
	c := Contents{Env: env}
	m := &protocol.Manifest{Submitter: submitter.id, Nonce: []byte("nonce"), Secrets: c.Describe(), KeepUntil: time.Now().Add(time.Hour)}
	m.Secrets.Recipients = []peer.ID{worker.id}
	m.Secrets.Follows = true
	sealed, err := Seal(m, c, m.Secrets.Recipients)
	if err != nil {
		t.Fatal(err)
	}
	m.Secrets.Envelope = protocol.NewCID(protocol.CodecRaw, sealed)
	return m, sealed
}

func TestKeyIsPassedOn(t *testing.T) {
	submitter, first := newKeyring(t), newKeyring(t)
	m, sealed := sealFollowing(t, submitter, first, "RATE=1")
	for _, holder := range []*Keyring{submitter, first} {
		for range 2 { // the second holder has only a passed key
			next := newKeyring(t)
			if _, err := next.Open(m, sealed); err == nil || next.Has(m) {
				t.Fatal("a node without the key opened the envelope")
			}
			wrapped, err := holder.Wrap(m, sealed, next.id)
			if err == nil {
				err = next.Add(m, sealed, wrapped)
			}
			if got, _ := next.Open(m, sealed); err != nil || !slices.Equal(got.Env, []string{"RATE=1"}) {
				t.Fatalf("got %q, %v", got.Env, err)
			}
			if newKeyring(t).Add(m, sealed, wrapped) == nil {
				t.Error("a third node used the wrapped key")
			}
			holder = next
		}

		if err := holder.Expire(time.Now()); err != nil || !holder.Has(m) {
			t.Errorf("the key of an open job is gone: %v", err)
		}
		if err := holder.Expire(m.KeepUntil.Add(time.Second)); err != nil || holder.Has(m) {
			t.Errorf("the key of an expired job is kept: %v", err)
		}
	}
}

func TestKeyIsBoundToItsJob(t *testing.T) {
	submitter, first, next := newKeyring(t), newKeyring(t), newKeyring(t)
	m, sealed := sealFollowing(t, submitter, first, "RATE=1")

	other, otherSealed := sealFollowing(t, submitter, first, "RATE=2")
	wrong, err := first.Wrap(other, otherSealed, next.id)
	if err != nil {
		t.Fatal(err)
	}
	if next.Add(m, sealed, wrong) == nil || next.Has(m) {
		t.Error("the key of other values was accepted")
	}

	copied := *m
	copied.Submitter = next.id
	if _, err := first.Wrap(&copied, sealed, next.id); !errors.Is(err, ErrForeign) {
		t.Errorf("for another member's manifest: %v", err)
	}

	m.Secrets.Follows = false
	if _, err := first.Wrap(m, sealed, next.id); !errors.Is(err, ErrStays) {
		t.Errorf("for a job of an earlier release: %v", err)
	}
}

func TestVariablesFollowButOnlyOrdinaryOnesAreShared(t *testing.T) {
	for pair, isShared := range map[string]bool{"RATE=1": true, "HF_TOKEN=x": false, "INDEX=https://made-up@example.org": false} {
		if c := (Contents{Env: []string{"A=1", pair}, Shared: true}); !c.MayFollow() || c.IsShared() != isShared {
			t.Errorf("%s: follows: %t, shared: %t", pair, c.MayFollow(), c.IsShared())
		}
	}
	if (Contents{Env: []string{"A=1"}, Secrets: []protocol.Secret{{Name: "B", Value: value}}}).MayFollow() {
		t.Error("a secret may follow its job")
	}
}
