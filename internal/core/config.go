package core

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
)

// Config configures a node. The fields of node.Config document those of the same names.
type Config struct {
	Dir, Name, Version string

	Listen, Announce, Bootstrap []string
	Join, Region                string
	MDNS, NoNAT, NoRelay        bool
	Portable, Majority          bool

	Slots     int
	Memory    int64
	Labels    []string
	Funcs     map[string]api.Func
	GPUs      []protocol.GPU
	Resources []protocol.Amount

	Quota, SpreadAbove int64

	// Busy and WatchBusy are pause.Config.Busy and Watch. They may be zero.
	Busy      string
	WatchBusy func(ctx context.Context, report func(busy string))

	// Boot is the boot ID that an earlier process has announced for this one, or 0.
	Boot uint64

	NoCrashOutput bool
	Logger        *slog.Logger
	Faults        Faults
	Testing       bool
}

// Limits of a configuration.
const (
	maxSlots   = 4096
	maxNameLen = 64
)

// WithDefaults returns c with the defaults in place of its unset fields.
func (c Config) WithDefaults() Config {
	if c.Name == "" {
		c.Name, _ = os.Hostname()
	}
	c.Version = cmp.Or(c.Version, api.Version)
	group := cgroup.OwnLimits()
	c.Slots = cmp.Or(c.Slots, machine.Cores(group))
	c.Memory = cmp.Or(c.Memory, machine.TaskMemory(group, int64(c.Slots)<<30))
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate fails with api.ErrInput if a field is out of range.
func (c Config) Validate() error {
	switch {
	case c.Dir == "":
		return fmt.Errorf("%w: a node needs a directory", api.ErrInput)
	case c.Slots < 0 || c.Slots > maxSlots:
		return fmt.Errorf("%w: the number of slots must be from 1 to %d, not %d", api.ErrInput, maxSlots, c.Slots)
	case len(c.Name) > maxNameLen:
		return fmt.Errorf("%w: the name has %d bytes, at most %d", api.ErrInput, len(c.Name), maxNameLen)
	case c.SpreadAbove < 0:
		return fmt.Errorf("%w: the size above which to spread files must not be negative", api.ErrInput)
	case c.Quota < 0:
		return fmt.Errorf("%w: the quota must not be negative", api.ErrInput)
	case c.Memory < 0:
		return fmt.Errorf("%w: the memory for tasks must not be negative", api.ErrInput)
	case len(c.Labels) > protocol.MaxLabels:
		return fmt.Errorf("%w: %d labels, at most %d", api.ErrInput, len(c.Labels), protocol.MaxLabels)
	}
	for _, l := range c.Labels {
		if err := api.CheckLabel(l); err != nil {
			return err
		}
	}
	return c.validateResources()
}

// validateResources checks the GPUs and the named resources.
func (c Config) validateResources() error {
	switch {
	case !(protocol.Needs{GPUs: c.GPUs}).Bounded():
		return fmt.Errorf("%w: a node may have %d GPUs, and each needs an ID", api.ErrInput, protocol.MaxGPUs)
	case !(protocol.Needs{Resources: c.Resources}).Bounded():
		return fmt.Errorf("%w: a node may have %d named resources, with distinct names and amounts from 1 to %d",
			api.ErrInput, protocol.MaxResources, protocol.MaxAmount)
	}
	return nil
}

// Path returns the path of an entry in the node's directory.
func (c Config) Path(name string) string { return filepath.Join(c.Dir, name) }

// funcIDs maps the names in Funcs to their IDs in the mesh.
func (c Config) funcIDs() map[string]string {
	ids := map[string]string{}
	for name := range c.Funcs {
		ids[name] = cluster.FuncID(name, c.Faults.Build)
	}
	return ids
}

// capabilities returns what the node offers to tasks without any feature.
func (c Config) capabilities() protocol.Needs {
	has := protocol.Needs{Name: c.Name, Cores: c.Slots, Memory: c.Memory, GPUs: c.GPUs, Resources: c.Resources}
	has.Labels = cluster.WithPlatform(c.Labels, runtime.GOOS, runtime.GOARCH)
	has.Funcs = slices.AppendSeq([]string{}, maps.Values(c.funcIDs()))
	slices.Sort(has.Funcs)
	if len(c.Funcs) > 0 {
		has.Kinds = append(has.Kinds, protocol.Func)
	}
	return has
}

// sortMemory returns the memory in which one task may sort. It is less than half of a slot's share,
// because the task also has I/O buffers and the node needs some itself. More than the default gains
// little.
func (c Config) sortMemory() int64 {
	return min(shuffle.DefaultMemory, max(1, c.Memory/int64(c.Slots)/8*3))
}
