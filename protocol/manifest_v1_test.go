package protocol

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// signedV1 returns a manifest as it was signed before stages formed a graph.
func signedV1(t *testing.T, m Manifest, change func(*manifestV1)) []byte {
	t.Helper()
	key, submitter := testKey(t, 1)
	old := struct {
		Version   uint    `cbor:"version"`
		Submitter peer.ID `cbor:"submitter"`
		manifestV1
	}{1, submitter, manifestV1{
		Nonce: m.Nonce, Name: m.Name, Inputs: m.Inputs, Splits: m.Stages[0].Splits, Bytes: m.Bytes, Copies: m.Copies, Mode: m.Mode, Limits: m.Limits,
		Policy: m.Policy, Require: m.Require, Env: m.Env, Created: m.Created, RunUntil: m.RunUntil, KeepUntil: m.KeepUntil,
	}}
	for _, s := range m.Stages {
		stage := stageV1{Name: s.Name, Kind: s.Kind, Tasks: s.Tasks, Combine: s.Combine, Partitions: s.Partitions}
		if len(s.Steps) > 0 {
			stage.Program = &s.Steps[0]
		}
		old.Stages = append(old.Stages, stage)
	}
	change(&old.manifestV1)
	signed, err := sign(domainManifest, Encode(old), key)
	if err != nil {
		t.Fatal(err)
	}
	return Encode(signed)
}

// TestManifestsOfVersion1Open converts the chain of a word count to a graph.
func TestManifestsOfVersion1Open(t *testing.T) {
	want := testManifest()
	got, err := OpenManifest(signedV1(t, want, func(*manifestV1) {}))
	if err != nil {
		t.Fatal(err)
	}
	_, want.Submitter = testKey(t, 1)
	want.Version = 1
	if !reflect.DeepEqual(*got, want) {
		t.Errorf("opens as %+v, not %+v", *got, want)
	}
	key, _ := testKey(t, 1)
	if _, err := SignManifest(*got, key); err == nil {
		t.Error("it was signed again, which would change the job's ID")
	}
	for name, change := range map[string]func(*manifestV1){
		"no splits":              func(m *manifestV1) { m.Splits = "" },
		"no stages":              func(m *manifestV1) { m.Stages = nil },
		"a reduce of no shuffle": func(m *manifestV1) { m.Stages[0].Partitions = 0 },
		"a map at the end":       func(m *manifestV1) { m.Stages = append(m.Stages, m.Stages[0]) },
	} {
		if _, err := OpenManifest(signedV1(t, testManifest(), change)); !errors.Is(err, ErrManifest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestTokensWithoutRegionsAreValid parses a token from an older release.
func TestTokensWithoutRegionsAreValid(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	_, founder, chain := founded(t, now)
	want, err := NewToken(chain, founder.key, []string{"/ip4/127.0.0.1/tcp/1"}, AllRoles(), now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	b := Encode([]any{want.Mesh, want.Addrs, want.Seed, want.Chain})
	sum := sha256.Sum256(b)
	got, err := ParseToken("mesh1" + base64.RawURLEncoding.EncodeToString(append(b, sum[:4]...)))
	if err != nil || got.String() != want.String() {
		t.Errorf("read as %+v, %v", got, err)
	}
}

// TestRangeEncodingIsStable checks the encoding from which programs' random seeds derive, which
// must be the same in all releases.
func TestRangeEncodingIsStable(t *testing.T) {
	plain := Range{File: link("a"), Offset: 1, Length: 2, Size: 3}
	packed := plain
	packed.Pack = Gzip
	old := Encode([]any{plain.File, plain.Offset, plain.Length, plain.Size})
	if got := Encode(plain); !bytes.Equal(got, old) {
		t.Errorf("%x, and was %x", got, old)
	}
	five := Encode([]any{plain.File, plain.Offset, plain.Length, plain.Size, 0})
	for _, c := range []struct {
		b    []byte
		want Range
	}{{old, plain}, {five, plain}, {Encode(packed), packed}} {
		var got Range
		if err := Decode(c.b, &got); err != nil || got != c.want {
			t.Errorf("%x is read as %+v, %v", c.b, got, err)
		}
	}
	for _, bad := range [][]byte{nil, {0x80}, Encode([]any{1, 2, 3, 4, 5, 6}), Encode([]any{1, 2, 3, 4})} {
		var got Range
		if err := got.UnmarshalCBOR(bad); err == nil {
			t.Errorf("%x is read as %+v", bad, got)
		}
	}
}
