package protocol

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

func TestChainHasTheTermsOfItsToken(t *testing.T) {
	key, _, _ := crypto.GenerateEd25519Key(nil)
	id, _ := peer.IDFromPrivateKey(key)
	now := time.Now()
	founder, err := Found(key, id, now)
	if err != nil {
		t.Fatal(err)
	}

	all := []Terms{{Ephemeral: true}, {Person: "ada"}, {Person: "bob"}}
	for _, terms := range append(all, Terms{}) {
		token, err := terms.NewToken(1, founder, key, nil, []string{RoleWork}, now, now.Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		chain, err := token.Redeem(id, now)
		if err != nil {
			t.Fatal(err)
		}
		for _, other := range all {
			if chain.HasTerms(other) != (other == terms) || founder.HasTerms(other) {
				t.Errorf("a chain on the terms %+v is wrong about %+v", terms, other)
			}
		}
	}
}

func TestTermsAreChecked(t *testing.T) {
	work := []string{RoleWork}
	for _, err := range []error{
		Terms{Ephemeral: true}.Check(AllRoles(), 1),
		Terms{Ephemeral: true, Person: "ada"}.Check(work, 1),
		Terms{Person: "ada"}.Check(work, 2),
		CheckPerson(""), CheckPerson("Ada"), CheckPerson("ada/x"), CheckPerson("-ada"), CheckPerson("ada\n"),
		CheckPerson(strings.Repeat("a", MaxPersonName+1)),
	} {
		if err == nil {
			t.Error("invalid terms are accepted")
		}
	}
}
