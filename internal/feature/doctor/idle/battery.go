package idle

import (
	"bytes"
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// HasBattery reports whether this machine can run on a battery of its own, as a laptop does. An
// uninterruptible power supply or the battery of a mouse does not count.
func HasBattery(ctx context.Context) bool { return newSampler().hasBattery(ctx) }

// supply is a power supply as Linux describes it.
type supply struct {
	kind        string // such as Battery, UPS or Mains
	online      bool
	discharging bool
}

// supplies returns the power supplies of the whole machine, without those of devices such as a mouse.
func (l *linuxSampler) supplies() (all []supply) {
	dirs, _ := fs.Glob(l.sys, "class/power_supply/*") // the pattern is valid
	for _, dir := range dirs {
		read := func(name string) string {
			text, _ := fs.ReadFile(l.sys, path.Join(dir, name)) // all are optional
			return strings.TrimSpace(string(text))
		}
		if read("scope") == "Device" || read("present") == "0" {
			continue
		}
		all = append(all, supply{kind: read("type"), online: read("online") == "1", discharging: read("status") == "Discharging"})
	}
	return all
}

// onBattery reports whether a battery is discharging and no power supply is connected.
func (l *linuxSampler) onBattery() bool {
	discharging := false
	for _, s := range l.supplies() {
		switch {
		case s.kind == "Battery" || s.kind == "UPS":
			discharging = discharging || s.discharging
		case s.online:
			return false
		}
	}
	return discharging
}

func (l *linuxSampler) hasBattery(context.Context) bool {
	return slices.ContainsFunc(l.supplies(), func(s supply) bool { return s.kind == "Battery" })
}

func (m *macSampler) hasBattery(ctx context.Context) bool {
	power, err := m.run(ctx, "/usr/bin/pmset", "-g", "batt")
	return err == nil && bytes.Contains(power, []byte("-InternalBattery-"))
}
