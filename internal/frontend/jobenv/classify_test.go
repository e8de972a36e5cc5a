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
		if got := Classify(pair); got != (Class{Kind: want, Sealable: true}) {
			t.Errorf("%s is %+v, want %s", pair, got, want)
		}
		var spec api.JobSpec
		Inherit(&spec, "true", Export{ProjectAll: true}, []string{pair})
		if isSent := slices.Contains(spec.SealedEnv, pair); isSent != (want == Ordinary) {
			t.Errorf("%s is %s, but --project=all sends %q", pair, want, spec.SealedEnv)
		}
	}
	if got := Classify("log.level=3"); got != (Class{Kind: Ordinary}) {
		t.Errorf("a name with a dot is %+v", got)
	}
}
