//go:build e2e

package testnet_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
)

// TestWrongClock lets a node write with a clock that is hours off, and then corrects the clock. Every
// node must see those writes and be able to replace them, before the correction and after it.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		nodes int
		off   time.Duration
	}{{2, 2 * time.Hour}, {2, -2 * time.Hour}, {4, 2 * time.Hour}} { // two nodes cannot tell which clock is right
		t.Run(fmt.Sprint(c.nodes, " nodes, ", c.off), func(t *testing.T) {
			runOffline(t, c.nodes, func(m offline) {
				t, ctx := m.t, m.t.Context()
				write := func(i int, text string) {
					m.put(i, "/f", text)
					_, err := m.net.Node(i).KV().Put(ctx, "k", []byte(text))
					m.must(err)
				}
				expect := func(text string) {
					t.Helper()
					m.expect("/f=" + text)
					for _, i := range m.all() {
						if v, err := m.net.Node(i).KV().Get(ctx, "k"); err != nil || string(v.Value) != text {
							t.Fatalf("node %d reads %q, %v; want %q", i, v.Value, err, text)
						}
					}
				}
				takeTurns := func(when string) {
					for _, i := range []int{1, 0, 1} {
						text := fmt.Sprint(when, i)
						write(i, text)
						expect(text)
					}
				}

				m.net.ClockSkew(0, c.off)
				m.runOnly(nil)
				m.runOnly([]int{0})
				m.put(0, "/f", "alone")
				m.runOnly(m.all())
				m.expect("/f=alone")
				takeTurns("wrong")
				m.net.ClockSkew(0, 0)
				takeTurns("corrected")

				reported := slices.ContainsFunc(m.net.Node(1).Checkup(ctx), func(f node.Finding) bool {
					return f.Check == "clock" && strings.Contains(f.Text, "in the future")
				})
				if reported != (c.off > 0) {
					t.Errorf("records in the future are reported: %v", reported)
				}
			})
		})
	}
}
