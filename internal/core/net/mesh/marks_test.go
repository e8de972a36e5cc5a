package mesh

import (
	"slices"
	"testing"
	"time"
)

// TestMarkReachesMembersThatNeverMetItsNode also checks that they keep it, and take a newer one.
func TestMarkReachesMembersThatNeverMetItsNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		founder := start(t, testConfig(t))
		cfg := joining(t, founder)
		cfg.Portable = true
		laptop := start(t, cfg)
		time.Sleep(time.Second)
		laptop.Kill()

		lateCfg := joining(t, founder)
		late := start(t, lateCfg)
		time.Sleep(time.Second)
		founder.Kill()
		late.Kill()
		lateCfg.Join = ""
		late = start(t, lateCfg)
		if roll, _ := late.Roll(); !late.Marks().Of(laptop.ID()).Portable || !slices.Contains(roll, laptop.ID()) {
			t.Errorf("alone after a restart, the node has the mark %+v and the members %v", late.Marks().Of(laptop.ID()), roll)
		}

		cfg.Join, cfg.Portable, cfg.Bootstrap = "", false, late.Addrs()
		laptop = start(t, cfg)
		awaitAlive(t, 2, late, laptop)
		laptop.Marks().SetDrained(true)
		if err := laptop.Close(); err != nil {
			t.Fatal(err)
		}
		if got := late.Marks().Of(laptop.ID()); got.Portable || !got.Drained {
			t.Errorf("the newest mark is %+v", got)
		}
	})
}
