package protocol

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// MaxPersonName limits the length of a person's name.
const MaxPersonName = 32

const domainTerms = "meshnode terms 1\n"

var personName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)

// CheckPerson returns an error unless name is valid for a person. No two valid names look alike.
func CheckPerson(name string) error {
	if len(name) > MaxPersonName || !personName.MatchString(name) {
		return fmt.Errorf("a person's name must have 1 to %d lowercase letters, digits, dots, dashes and underscores, "+
			"and begin with a letter or digit, unlike %.40q", MaxPersonName, name)
	}
	return nil
}

// Terms say what an invitation is for, beyond its roles. The zero value is an ordinary invitation.
//
// Every release must be able to read every certificate, so the terms have no field in it. The invitation's
// serial number is their hash instead, which its signature covers.
type Terms struct {
	// Ephemeral marks a machine that may vanish permanently without being removed. It has only the role work.
	Ephemeral bool
	// Person is the owner that the invited node asks for.
	Person string
}

// Check returns an error unless the terms suit an invitation with the given roles and number of nodes.
func (t Terms) Check(roles []string, nodes int) error {
	switch {
	case t.Ephemeral && !slices.Equal(sortedRoles(roles), []string{RoleWork}):
		return fmt.Errorf("an ephemeral node has only the role %s", RoleWork)
	case t.Person == "":
		return nil
	case t.Ephemeral:
		return fmt.Errorf("an ephemeral node cannot belong to %s", t.Person)
	case nodes > 1:
		return fmt.Errorf("a token for a person admits one node, not %d", nodes)
	}
	return CheckPerson(t.Person)
}

// serial returns the serial number of an invitation of a key, or 0 if that may be any number.
func (t Terms) serial(key peer.ID) uint64 {
	if t == (Terms{}) {
		return 0
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s%s\n%t\n%s", domainTerms, key, t.Ephemeral, t.Person))
	return binary.BigEndian.Uint64(sum[:])
}

// HasTerms reports whether the chain's subject was invited on the given terms, which must not be zero.
func (c *Chain) HasTerms(t Terms) bool {
	certs, err := c.certs()
	if err != nil || len(certs) < 2 {
		return false
	}
	invitation := certs[len(certs)-2]
	isValid := invitation.Invite && t.Check(invitation.Roles, invitation.Nodes) == nil
	return isValid && invitation.Serial == t.serial(invitation.Subject)
}
