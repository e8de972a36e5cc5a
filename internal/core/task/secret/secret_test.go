package secret

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const value = "correct-horse-battery"

func newNode(t *testing.T) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, id
}

func TestEnvelopeIsBoundToItsJob(t *testing.T) {
	_, submitter := newNode(t)
	otherKey, other := newNode(t)
	workerKey, worker := newNode(t)
	recipients := []peer.ID{worker}
	for len(recipients) < protocol.MaxRecipients {
		_, id := newNode(t)
		recipients = append(recipients, id)
	}
	m := protocol.Manifest{Submitter: submitter, Nonce: []byte("nonce"), Secrets: &protocol.Secrets{Names: []string{"TOKEN"}}}
	secrets := []protocol.Secret{{Name: "TOKEN", Value: value}}
	sealed, err := Seal(&m, Contents{Secrets: secrets}, recipients)
	if err != nil || bytes.Contains(sealed, []byte(value)) {
		t.Fatalf("Seal failed or left the value readable: %v", err)
	}
	if got, err := Open(&m, sealed, workerKey); err != nil || !slices.Equal(got.Secrets, secrets) {
		t.Errorf("a recipient got %v, %v", got, err)
	}
	if _, err := Open(&m, sealed, otherKey); err == nil {
		t.Error("a node that is not a recipient opened the envelope")
	}
	for name, edit := range map[string]func(*protocol.Manifest){
		"another submitter": func(m *protocol.Manifest) { m.Submitter = other },
		"another job":       func(m *protocol.Manifest) { m.Nonce = []byte("other") },
		"other names":       func(m *protocol.Manifest) { m.Secrets = &protocol.Secrets{Names: []string{"OTHER"}} },
	} {
		copied := m
		edit(&copied)
		if got, err := Open(&copied, sealed, workerKey); !errors.Is(err, ErrForeign) || !got.IsEmpty() {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
	sealed[len(sealed)-1] ^= 1
	if _, err := Open(&m, sealed, workerKey); err == nil {
		t.Error("a modified envelope was opened")
	}
}

func TestSealedVariables(t *testing.T) {
	submitterKey, submitter := newNode(t)
	workerKey, worker := newNode(t)
	otherKey, _ := newNode(t)
	c := Contents{Env: []string{"RATE=1", "EMPTY="}}
	m := protocol.Manifest{Submitter: submitter, Nonce: []byte("nonce"), Secrets: c.Describe()}
	if m.Secrets.HasCredentials() || len(m.Secrets.Stored()) > 0 || len(m.Secrets.Names) == 0 {
		t.Errorf("the manifest says %+v", m.Secrets)
	}
	sealed, err := Seal(&m, c, []peer.ID{worker})
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []crypto.PrivKey{workerKey, submitterKey} {
		if got, err := Open(&m, sealed, key); err != nil || !slices.Equal(got.Env, c.Env) {
			t.Errorf("got %q, %v", got.Env, err)
		}
	}
	if _, err := Open(&m, sealed, otherKey); err == nil {
		t.Error("a node that is not a recipient opened the envelope")
	}
}

func TestOnlyCredentialsAreRedacted(t *testing.T) {
	for name := range strings.FieldsSeq("HF_TOKEN AWS_SECRET_ACCESS_KEY AWS_ACCESS_KEY_ID PGPASSWORD MYSQL_PWD WANDB_KEY db_pass") {
		c := Contents{Env: []string{name + "=" + value}}
		if !slices.Equal(c.Redacted(), []string{value}) || !c.Describe().HasCredentials() {
			t.Errorf("%s is not treated as a credential", name)
		}
	}
	for pair, want := range map[string]int{
		"RATE=1": 0, "USE_AUTH=false": 0, "MAX_TOKENS=1000000": 0, "TOKENIZER=wordpiece": 0, "TOKEN_FILE=/run/token": 0,
		"URL=https://example.org:8080/a@b": 0, "DB=postgres://ann:" + value + "@db/x": 2, "X=hf_abcdefghijklmnopqrstuvwxyz": 1,
		"X=sk_live_abcdefghijklmnopqrstuvwxyz": 1, "BW_SESSION=made-up": 1, "OP_SESSION_lab=made-up": 1, "DB_PASS_PROD=made-up": 1,
		"OPENAI_KEY_LAB=0123456789abcdef0123456789abcdef": 1, "DB=app:made-up@tcp(db:3306)/app": 1, "X=https://hooks.chat.invalid/a": 1,
		"SORT_KEY_COLUMN=family": 0, "FIRST_PASS_MODE=thorough": 0, "SESSION_NAME=morning": 0,
	} {
		if got := (Contents{Env: []string{pair}}).Redacted(); len(got) != want {
			t.Errorf("%s: %q are redacted, want %d values", pair, got, want)
		}
	}
}

func TestStore(t *testing.T) {
	key, _ := newNode(t)
	path := filepath.Join(t.TempDir(), "secrets.age")
	s := NewStore(path, key)
	if err := errors.Join(s.Set("B", "old"), s.Set("B", value), s.Set("A", "x\ny\n"), s.Set("C", "z"), s.Remove("C")); err != nil {
		t.Fatal(err)
	}
	if file, err := os.ReadFile(path); err != nil || bytes.Contains(file, []byte(value)) {
		t.Fatalf("the file is missing or readable: %v", err)
	}
	s = NewStore(path, key)
	got, err := s.Lookup([]string{"B", "A", "B"})
	if want := []string{"A=x\ny\n", "B=" + value}; err != nil || !slices.Equal(Env(got), want) {
		t.Errorf("Lookup returned %q, %v", Env(got), err)
	}
	if text := fmt.Sprint(got); strings.Contains(text, value) {
		t.Errorf("secrets print as %s", text)
	}
	if list, err := s.List(); err != nil || len(list) != 2 || list[0].Name != "A" || list[1].Updated.IsZero() {
		t.Errorf("List returned %v, %v", list, err)
	}
	otherKey, _ := newNode(t)
	if _, err := NewStore(path, otherKey).List(); err == nil {
		t.Error("another node read the store")
	}
}

func TestStoreRefusesBadInput(t *testing.T) {
	key, _ := newNode(t)
	s := NewStore(filepath.Join(t.TempDir(), "secrets.age"), key)
	large := strings.Repeat("x", protocol.MaxSecret)
	if err := errors.Join(s.Set("A", large), s.Set("B", large), s.Set("C", "x")); err != nil {
		t.Fatal(err)
	}
	lookup := func(names ...string) error { _, err := s.Lookup(names); return err }
	for name, err := range map[string]error{
		"a name with a value": s.Set("TOKEN="+value, "x"),
		"a reserved name":     s.Set("MESHNODE_JOB", value),
		"an empty value":      s.Set("D", ""),
		"a NUL byte":          s.Set("D", value+"\x00"),
		"binary data":         s.Set("D", value+"\xff"),
		"a large value":       s.Set("D", large+"x"),
		"removing nothing":    s.Remove("D"),
		"an unknown name":     lookup("D"),
		"looking up a value":  lookup("TOKEN=" + value),
		"too much in total":   lookup("A", "B", "C"),
	} {
		if !errors.Is(err, api.ErrInput) || strings.Contains(err.Error(), value) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestPasswordNamesWithoutSeparator(t *testing.T) {
	for name, want := range map[string]bool{
		"SSHPASS": true, "DBPASS": true, "APP_MYSQLPWD": true, "BYPASS": false, "LOWPASS": false, "PGPASSFILE": false, "OLDPWD": false,
	} {
		if got := IsCredential(name + "=x"); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}

func TestCredentialsInCode(t *testing.T) {
	const long = "made0up0made0up0made0up"
	for pair, want := range map[string]bool{
		"API_KEY=" + long: true, "apikey=" + long: true, "KEY_PROD=" + long: true, "password=x": true, "SECRET_KEY=x": true,
		"db_pass=x": true, "header=Bearer x": true, "url=postgres://ada@db/sales": true, "url=https://host/?key=x": true, "model=hf_" + long: true,
		"SORT_KEY=timestamp": false, "pad_token=<pad>": false, "AUTH=basic": false, "MODEL=" + long: false, "url=https://host/?page=2": false,
	} {
		if got := IsCredentialInCode(pair); got != want {
			t.Errorf("IsCredentialInCode(%q) = %v", pair, got)
		}
	}
}
