//go:build e2e

package testnet_test

import (
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestJobWaitsForItsKey checks that a node which only coordinates a job does not get its key.
func TestJobWaitsForItsKey(t *testing.T) {
	cfg := testnet.Config{Nodes: 4, Absent: map[int]bool{3: true}}
	withVariablesMesh(t, cfg, []int{1, 3}, func(t *testing.T, m *variablesMesh) {
		job := m.submit("ordinary")
		m.overlap()
		m.Kill(0)
		m.Kill(1)
		m.start(3, testnet.LoseDisk)
		m.awaitReason(2, job, "cannot decrypt the job's variables yet")

		m.start(0, testnet.KeepDisk)
		m.wantRate(2, job)
	})
}

// TestVariablesFollowInAnotherRegion replaces the only worker, which is not in the job's region.
func TestVariablesFollowInAnotherRegion(t *testing.T) {
	cfg := testnet.Config{Nodes: 4, Regions: 2, Absent: map[int]bool{3: true}}
	withVariablesMesh(t, cfg, []int{1, 3}, func(t *testing.T, m *variablesMesh) {
		job := m.submit("ordinary")
		m.Kill(0)
		m.start(3, testnet.LoseDisk)
		m.overlap()
		m.Kill(1)
		m.wantRate(2, job)
	})
}

func TestDrainNamesTheJobsThatItBlocks(t *testing.T) {
	cfg := testnet.Config{Nodes: 3, Absent: map[int]bool{2: true}}
	withVariablesMesh(t, cfg, []int{1, 2}, func(t *testing.T, m *variablesMesh) {
		m.submit("ordinary")
		job := m.submit("with a secret", "LOGIN")
		m.start(2, testnet.LoseDisk)
		m.overlap()
		want := node.BlockedJob{Job: job, Name: "with a secret"}
		if blocked := m.drain(1); blocked == nil || blocked.Count != 1 || blocked.Jobs[0] != want {
			t.Errorf("the drain blocks %+v, want %+v", blocked, want)
		}
	})
}
