package jobenv

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestClassifyAgreesWithProjectAll(t *testing.T) {
	for pair, want := range map[string]Kind{
		"RATE=5":                          Ordinary,
		"LC_ALL=de_DE.UTF-8":              Ordinary,
		"HOME=/somewhere":                 OfMachine,
		"PYTHONPATH=/opt/lib":             OfMachine,
		"LANGCHAIN_API_KEY=x":             Credential,
		"DB=postgres://ada:word@db/sales": Credential,
		"https_proxy=http://ada:word@gw":  Credential,
	} {
		got := Classify(pair)
		got.CredentialInCode = false // it has its own test
		if got != (Class{Kind: want, Sealable: true, Setting: want == Ordinary}) {
			t.Errorf("%s is %+v, want %s", pair, got, want)
		}
		var spec api.JobSpec
		Inherit(&spec, "true", Export{ProjectAll: true}, []string{pair})
		if isSent := slices.Contains(spec.SealedEnv, pair); isSent != (want == Ordinary) {
			t.Errorf("%s is %s, but --project=all sends %q", pair, want, spec.SealedEnv)
		}
	}
	if got := Classify("log.level=3"); got != (Class{Kind: Ordinary, Setting: true}) {
		t.Errorf("a name with a dot is %+v", got)
	}
}

func TestSettings(t *testing.T) {
	for pair, want := range map[string]bool{
		"RATE=1e-3": true, "DEBUG=True": true, "OUT=" + t.TempDir() + "/new": true, "XLA_FLAGS=--a=b": true, "TOKENIZERS_PARALLELISM=false": true,
		"MODE=fast": false, "CARD=4000000000000002": false, "DOOR_PIN=1234": false, "BLOB=/madeUp/Base64": false, "BLOB=/madeUp": false,
		"ORACLE_LOGIN=scott/made-up@db": false, "TF_VAR_login=made-up": false, "TF_VAR_db=made-up": false, "API_TOKEN=1": false,
	} {
		if got := Classify(pair).Setting; got != want {
			t.Errorf("%s: got %t", pair, got)
		}
	}
}
