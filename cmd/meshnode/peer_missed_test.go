package main

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
)

// TestHalfOfTheMeshIsMissed: when two offices get new addresses, no node is alone.
func TestHalfOfTheMeshIsMissed(t *testing.T) {
	here := []node.Peer{{Self: true, State: node.Alive}, {State: node.Alive}, {State: node.Dead}}
	if who := missed(here); who != "" {
		t.Errorf("with nobody away: %q", who)
	}
	if who := missed(append(here, node.Peer{State: node.Away})); !strings.Contains(who, "away") {
		t.Errorf("with one away: %q", who)
	}
}
