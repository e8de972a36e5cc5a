package protocol

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on secrets.
const (
	// MaxSecret limits the value of one secret. It leaves room for a private key with its chain.
	MaxSecret = 32 << 10
	// MaxSecrets limits the secrets of one job or pool. Their values may total MaxEnvBytes.
	MaxSecrets = 32
	// MaxRecipients limits the nodes to which a job's secrets are encrypted. It allows a whole region.
	MaxRecipients = 256
	// MaxSealedEnv limits the sealed variables of a job. They may be a shell's whole environment.
	MaxSealedEnv = 256 << 10
)

// NoSecret is the only name of a job that has sealed variables and no secrets, because earlier
// releases refuse a manifest without a name.
const NoSecret = "_MESHNODE_NO_SECRET"

// Secrets describes the secrets of a job. Their values are not part of the manifest.
type Secrets struct {
	Names []string `cbor:"1,keyasint"`
	// Envelope is the block that holds the values, encrypted to the Recipients.
	Envelope CID `cbor:"2,keyasint"`
	// Recipients lists the only nodes that may run the job's programs, unless Follows is set.
	Recipients []peer.ID `cbor:"3,keyasint"`
	// Env means that the envelope also holds variables, whose names are not in the manifest. The job
	// then requires LabelSealedEnv.
	Env bool `cbor:"4,keyasint,omitempty"`
	// Ordinary means that the envelope holds only variables. In a job of 0.6.0, none of them looks like a credential.
	Ordinary bool `cbor:"5,keyasint,omitempty"`
	// Follows lets a node that can open the envelope pass its key on to any node that meets the job's requirements.
	// It requires Ordinary. It needs no version, because a node that ignores it uses only the Recipients.
	Follows bool `cbor:"6,keyasint,omitempty"`
	// Shared means that the envelope is also encrypted to the members that could submit jobs when it was sealed, and
	// that they pass its key on to later ones. Any of them may retry the job. It needs no version, because a node that
	// ignores it only refuses that retry.
	Shared bool `cbor:"7,keyasint,omitempty"`
	// Credentials means that some variables of an Ordinary envelope look like credentials.
	Credentials bool `cbor:"8,keyasint,omitempty"`
}

// KeyFollows reports whether nodes other than the Recipients may get the envelope's key. The receiver may be nil.
func (s *Secrets) KeyFollows() bool { return s != nil && s.Follows }

// Excludes reports whether a node can never open the envelope for a task. The receiver may be nil.
func (s *Secrets) Excludes(id peer.ID) bool {
	return s != nil && !s.Follows && !slices.Contains(s.Recipients, id)
}

// Stored returns the names of the submitter's stored secrets that the job uses.
func (s *Secrets) Stored() []string {
	if s.Env && slices.Equal(s.Names, []string{NoSecret}) {
		return nil
	}
	return s.Names
}

// HasCredentials reports whether the job's programs get a value that must not leak. The receiver may be nil.
func (s *Secrets) HasCredentials() bool { return s != nil && (!s.Ordinary || s.Credentials) }

func (s *Secrets) check() error {
	if s == nil {
		return nil
	}
	namesBounded := inRange(len(s.Names), 1, MaxSecrets)
	recipientsBounded := len(s.Recipients) > 0 && peersBounded(s.Recipients, MaxRecipients)
	if !s.Envelope.Defined() || !namesBounded || !recipientsBounded {
		return errors.New("the description of the job's secrets is out of bounds")
	}
	if s.Follows && (!s.Ordinary || len(s.Stored()) > 0) {
		return errors.New("the key of secrets must not be passed on")
	}
	for _, name := range s.Names {
		if err := CheckSecretName(name); err != nil {
			return err
		}
	}
	return nil
}

// Secret is a value that a program receives as an environment variable.
type Secret struct {
	Name  string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint"`
}

// String returns only the name, so that a secret cannot be logged by accident.
func (s Secret) String() string { return s.Name }

var secretName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,127}$`)

// CheckSecretName returns an error unless name can be the name of a secret. The error does not
// quote an invalid name, which may be a mistyped NAME=VALUE.
func CheckSecretName(name string) error {
	switch {
	case !secretName.MatchString(name):
		return errors.New("the name of a secret must have 1 to 128 letters, digits and underscores, and must not begin with a digit")
	case strings.HasPrefix(name, "MESHNODE_"):
		return fmt.Errorf("names that begin with MESHNODE_ are reserved: %s", name)
	}
	return nil
}

// CheckSecrets returns an error unless the secrets can be the environment variables of one program.
func CheckSecrets(secrets []Secret) error {
	if len(secrets) > MaxSecrets {
		return fmt.Errorf("%d secrets are named, but the limit is %d", len(secrets), MaxSecrets)
	}
	size := 0
	for i, s := range secrets {
		if err := CheckSecretName(s.Name); err != nil {
			return err
		}
		switch size += len(s.Value); {
		case slices.ContainsFunc(secrets[:i], func(other Secret) bool { return other.Name == s.Name }):
			return fmt.Errorf("the secret %s is named twice", s.Name)
		case s.Value == "":
			return fmt.Errorf("the value of the secret %s must not be empty", s.Name)
		case len(s.Value) > MaxSecret:
			return fmt.Errorf("the value of the secret %s exceeds the limit of %d KiB", s.Name, MaxSecret>>10)
		case !utf8.ValidString(s.Value) || strings.ContainsRune(s.Value, 0):
			return fmt.Errorf("the value of the secret %s must be UTF-8 text without NUL bytes; encode binary data with base64", s.Name)
		case size > MaxEnvBytes:
			return fmt.Errorf("the values of the secrets exceed the limit of %d KiB in total", MaxEnvBytes>>10)
		}
	}
	return nil
}

// CheckEnvelopeEnv returns an error unless a node of LevelSealing accepts env as the variables in an envelope. Those are
// what CheckSealedEnv and CheckEnv accept, together.
func CheckEnvelopeEnv(env []string) error {
	size := 0
	for _, pair := range env {
		if name, _, hasValue := strings.Cut(pair, "="); !hasValue || name == "" || strings.ContainsRune(pair, 0) {
			return errors.New("a sealed variable must be NAME=VALUE")
		}
		size += len(pair)
	}
	if limit := MaxSealedEnv + MaxEnvBytes; size > limit {
		return fmt.Errorf("the sealed variables exceed the limit of %d KiB in total", limit>>10)
	}
	return nil
}

// CheckSealedEnv returns an error unless every node accepts env as the sealed variables of a job. The error quotes
// no value.
func CheckSealedEnv(env []string) error {
	size := 0
	for _, pair := range env {
		name, value, hasValue := strings.Cut(pair, "=")
		if !hasValue || CheckSecretName(name) != nil {
			return errors.New("a sealed variable must be NAME=VALUE, with a name that a secret could have")
		}
		if len(value) > MaxSecret || !utf8.ValidString(value) || strings.ContainsRune(value, 0) {
			return fmt.Errorf("the value of %s must be UTF-8 text of at most %d KiB", name, MaxSecret>>10)
		}
		size += len(pair)
	}
	if size > MaxSealedEnv {
		return fmt.Errorf("the sealed variables exceed the limit of %d KiB in total", MaxSealedEnv>>10)
	}
	return nil
}
